import { expect, test } from "vitest";
import { decodeItem } from "../dist/cbqs/messages/message.js";
import { openMessages } from "../dist/cbqs/messages/messages.js";
import type { Message } from "../dist/node.js";

async function take<T>(messages: AsyncIterable<Message<T>>, count: number): Promise<Message<T>[]> {
  const found: Message<T>[] = [];
  for await (const message of messages) if (found.push(message) === count) break;
  return found;
}

const dataOf = <T>(messages: Message<T>[]): T[] => messages.map(({ data }) => data);

const record = (item: bigint, more: object = {}) => ({
  ...{
    kind: "record",
    record: "application",
    item,
    fingerprint: Number(item),
    createdAtMs: 0n,
    encryptionGeneration: 0n,
  },
  payload: new TextEncoder().encode(String(item)),
  ...more,
});
const SEALED = { payload: null, sealed: "encryption/no-key" };

/** Messages over a subscription whose answers the test chooses. */
async function scripted(subscription: object) {
  const skipped: string[] = [];
  const remuda = { checkLane: String, session: {}, subscribe: () => subscription, port: { call: async () => 0 } };
  const messages = await openMessages(remuda as never, "chat", { onSkip: ({ reason }) => skipped.push(reason) });
  return { messages, skipped };
}

test("a gap is reported, and the iteration continues", async () => {
  const { messages, skipped } = await scripted({
    async *iterate() {
      yield* [{ kind: "gap" }, { kind: "transition" }, record(3n, { record: "lane-closed" }), record(4n, SEALED)];
      yield record(5n);
    },
  });
  expect([dataOf(await take(messages, 1)), skipped]).toEqual([[5], ["gap", "sealed"]]);
});

test.each(["forged", "repeated", "removed"])("a %s record is no message", (authorship) => {
  expect(decodeItem(record(1n, { authorship }) as never, undefined)).toMatchObject({ reason: "author" });
});

test("a failed page loses no earlier message", async () => {
  const pages = [[record(2n, SEALED), record(3n)], new Error("false page"), [record(1n)]];
  const { messages } = await scripted({
    async loadBeforeStart() {
      const page = pages.shift();
      if (page instanceof Error) throw page;
      return page;
    },
  });
  await expect(messages.loadEarlier(2)).rejects.toThrow("false page");
  expect(dataOf(await messages.loadEarlier(2))).toEqual([1, 3]);
});
