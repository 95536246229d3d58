import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { decodeItem } from "../dist/cbqs/message.js";
import { openMessages } from "../dist/cbqs/messages.js";
import type { Message, Remuda, Skipped } from "../dist/node.js";
import { connect, RemudaError } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

const provider = await startProvider();
afterAll(() => provider.close());

async function open(url: string, token: string): Promise<Remuda> {
  const remuda = await connect(url, { token });
  onTestFinished(() => remuda.close());
  return remuda;
}

async function take<T>(messages: AsyncIterable<Message<T>>, count: number): Promise<Message<T>[]> {
  const found: Message<T>[] = [];
  for await (const message of messages) if (found.push(message) === count) break;
  return found;
}

function parse(value: unknown): number {
  if (typeof value !== "number") throw new TypeError("not a number");
  return value;
}

const dataOf = <T>(messages: Message<T>[]): T[] => messages.map(({ data }) => data);

describe.each(["fast", "standard"] as const)("on a %s stream", (kind) => {
  test("messages have authors and times, pass other records, and page backwards", async () => {
    const users = { alice: {}, bob: {} };
    const { url } = await provider.createStream({ name: kind, class: kind, encrypted: true, authors: true, users });
    const [alice, bob] = await Promise.all([open(url, "alice"), open(url, "bob")]);
    const startMs = Date.now();
    const writer = await alice.messages("chat", { parse });
    const foreign = ["{", '"text"', Uint8Array.of(0x22, 0xff, 0x22), "null"];
    for (const [index, payload] of foreign.entries()) {
      await writer.append(index);
      await alice.append({ lane: "chat", payload } as never);
    }
    const ticket = await writer.append(4, { messageId: "ab".repeat(32) });
    await ticket.durable;

    const skipped: Skipped[] = [];
    const all = await take(await bob.messages("chat", { parse, onSkip: (it) => skipped.push(it) }), 5);
    expect(dataOf(all)).toEqual([0, 1, 2, 3, 4]);
    expect(skipped).toMatchObject(foreign.map(() => ({ reason: "invalid", error: expect.any(Error) })));
    expect(all[4]).toMatchObject({ author: "alice", record: { messageId: ticket.messageId, authorship: "verified" } });
    expect(Math.abs(all[4].createdAt.getTime() - startMs)).toBeLessThan(600_000);
    expect(writer.decode(all[4].record)?.data).toBe(4);
    expect(writer.decode(skipped[0].item as never)).toBeNull();
    expect(dataOf(await take(await bob.messages("chat", { parse, after: all[2].record.item }), 2))).toEqual([3, 4]);

    const latest = await bob.messages("chat", { parse, from: { last: 1 } });
    expect(dataOf(await take(latest, 1))).toEqual([4]);
    const pages = await Promise.all([latest.loadEarlier(3), latest.loadEarlier(3), latest.loadEarlier()]);
    expect(pages.map(dataOf)).toEqual([[1, 2, 3], [0], []]);
  });
});

test("bad arguments are refused, and a waiting iterator can end", async () => {
  const remuda = await open(provider.url, "");
  const refused = { code: "client/invalid-argument" };
  await expect(remuda.messages("")).rejects.toMatchObject(refused);
  await expect(remuda.messages("chat", { parse: {} as never })).rejects.toMatchObject(refused);
  const [any, numbers] = [await remuda.messages("chat"), await remuda.messages("chat", { parse })];
  for (const data of [undefined, 1n, parse]) await expect(any.append(data)).rejects.toMatchObject(refused);
  await expect(numbers.append("1" as never)).rejects.toThrow(/not a number/);
  await expect(any.loadEarlier(0)).rejects.toMatchObject(refused);
  expect(remuda.status.outbox.queued).toBe(0);

  const [returned, closed] = [any[Symbol.asyncIterator](), any[Symbol.asyncIterator]()];
  const waiting = [returned.next(), closed.next()];
  await returned.return();
  expect(await waiting[0]).toMatchObject({ done: true });
  await remuda.close();
  expect(await waiting[1]).toMatchObject({ done: true });
});

const record = (item: bigint, more: object = {}) => ({
  ...{ kind: "record", record: "application", item, createdAtMs: 0n, encryptionGeneration: 0n },
  payload: new TextEncoder().encode(String(item)),
  ...more,
});
const SEALED = { payload: null, sealed: "encryption/no-key" };

/** Messages over a subscription whose answers the test chooses. */
function scripted(subscription: object, options: object = {}) {
  const skipped: string[] = [];
  const remuda = { setup: { lane: String, options }, subscribe: () => subscription, wait: async () => {} };
  const messages = openMessages(remuda as never, RemudaError, "chat", { onSkip: ({ reason }) => skipped.push(reason) });
  return { messages, skipped };
}

test("a gap is reported, and the iteration continues", async () => {
  const { messages, skipped } = scripted({
    async *[Symbol.asyncIterator]() {
      yield* [{ kind: "gap" }, { kind: "transition" }, record(3n, { record: "lane-closed" }), record(4n, SEALED)];
      yield record(5n);
    },
  });
  expect([dataOf(await take(messages, 1)), skipped]).toEqual([[5], ["gap", "sealed"]]);
});

test.each(["forged", "repeated", "removed"])("a %s record is no message", (authorship) => {
  expect(decodeItem(record(1n, { authorship }) as never, undefined)).toMatchObject({ reason: "author" });
});

test("a record waits for its key from the key stream", async () => {
  const reads = [record(1n, SEALED), record(1n)];
  const subscription = {
    async *[Symbol.asyncIterator]() {
      yield* [record(1n, SEALED), record(2n)];
    },
    read: async () => [reads.shift()],
  };
  expect(dataOf(await take(scripted(subscription, { keyStream: {} }).messages, 2))).toEqual([1, 2]);
});

test("a failed page loses no earlier message", async () => {
  const pages = [[record(2n, SEALED), record(3n)], new Error("false page"), [record(1n)]];
  const { messages } = scripted({
    async loadEarlier() {
      const page = pages.shift();
      if (page instanceof Error) throw page;
      return page;
    },
  });
  await expect(messages.loadEarlier(2)).rejects.toThrow("false page");
  expect(dataOf(await messages.loadEarlier(2))).toEqual([1, 3]);
});
