/** The page's side of topics: what acknowledges a message, and what does not. */
import { afterEach, describe, expect, test, vi } from "vitest";
import type { FromWorker, ToWorker } from "../src/runtime/service.js";
import { SyncIncompleteError, openTopics, topicOf } from "../src/streaming/topics.js";
import type { Message } from "../src/streaming/types.js";
import "./stepped-clock.js";

// These tests have no database, and so no stored session.
vi.mock("../src/runtime/sign-out/registry.js", async (original) => ({
  ...(await original()),
  readSessions: async () => [],
  addSession: async () => undefined,
}));
vi.mock("../src/runtime/data-loss.js", () => ({
  LossDetector: class {
    async check() {}
    async opened() {}
  },
}));
afterEach(() => vi.unstubAllGlobals());

/** A worker that keeps messages and answers each call by its name. */
class FakeWorker {
  onmessage: ((event: { data: FromWorker }) => void) | null = null;
  onerror = null;
  readonly calls: unknown[][] = [];
  done = 0n;
  readonly deadlines = new Map<bigint, number>();
  unfinished: unknown[] = [];
  /** Error codes for the next call of each name. */
  readonly errors = new Map<string, string>();

  constructor(private readonly count: number) {}

  postMessage(message: ToWorker): void {
    if (!("id" in message)) return;
    const code = message.type === "call" && this.errors.get(message.name);
    if (code) {
      this.errors.delete(message.name);
      const error = { code, remedy: "surface", meaning: "Refused." } as const;
      return queueMicrotask(() => this.onmessage?.({ data: { type: "error", id: message.id, error } }));
    }
    queueMicrotask(() => this.onmessage?.({ data: { type: "result", id: message.id, value: this.#answer(message) } }));
  }

  #answer(message: ToWorker): unknown {
    if (message.type !== "call") return null;
    if (message.name === "open") {
      this.onmessage?.({ data: { type: "event", event: { type: "status", status: { state: "idle", failure: null } } } });
      return [];
    }
    this.calls.push([message.name, ...message.args]);
    if (message.name === "sync") return this.unfinished;
    if (message.name !== "next") return null;
    this.done = (message.args[0] as bigint | undefined) ?? this.done;
    const deliverySequence = this.done + 1n;
    if (deliverySequence > BigInt(this.count)) return null;
    const disappearsAtMs = this.deadlines.get(deliverySequence) ?? null;
    return { content: new Uint8Array([Number(deliverySequence)]), disappearsAtMs, deliveryCursor: { databaseId: "", deliverySequence } } as Message;
  }

  terminate(): void {}
}

async function open(count: number) {
  vi.stubGlobal("navigator", { locks: {} });
  const worker = new FakeWorker(count);
  const topics = await openTopics({ endpoint: "https://a.example", worker: () => worker as unknown as Worker });
  return { worker, topics };
}

describe("messages", () => {
  test("asking for the next one acknowledges the one before, and breaking off nothing", async () => {
    const { worker, topics } = await open(5);
    for await (const { content } of topics.messages()) if (content[0] === 3) break;
    expect(worker.done).toBe(2n);
    expect(worker.calls.at(-1)).toEqual(["release"]);
  });

  test("what the application throws acknowledges nothing", async () => {
    const { worker, topics } = await open(5);
    const reading = (async () => {
      for await (const { content } of topics.messages()) if (content[0] === 2) throw new Error("not now");
    })();
    await expect(reading).rejects.toThrow("not now");
    expect(worker.done).toBe(1n);
  });

  test("what a filter does not let through is done", async () => {
    const { worker, topics } = await open(5);
    const messages = topics.messages({ filter: ({ content }) => content[0]! > 3 });
    expect((await messages.next()).value).toMatchObject({ content: new Uint8Array([4]) });
    expect(worker.done).toBe(3n);
    await messages.return();
  });

  test("a message that expires on its way from the worker is acknowledged unseen", async () => {
    const { worker, topics } = await open(2);
    worker.deadlines.set(1n, Date.now());
    const filter = vi.fn(() => true);
    const messages = topics.messages({ filter });
    expect((await messages.next()).value).toMatchObject({ content: new Uint8Array([2]) });
    expect([worker.done, filter.mock.calls.length]).toEqual([1n, 1]);
    await messages.return();
  });

  test("return() ends a waiting next, and releases the lease before the next iterator takes it", async () => {
    const { worker, topics } = await open(0);
    const first = topics.messages();
    const waiting = first.next();
    await expect.poll(() => worker.calls.at(-1)?.[0]).toBe("next");
    void first.return();
    const second = topics.messages();
    void second.next();
    expect(await waiting).toEqual({ done: true, value: undefined });
    const leases = () => worker.calls.map(([name]) => name).filter((name) => name !== "next");
    await expect.poll(() => leases()).toEqual(["consume", "release", "consume"]);
    await second.return();
  });

  test("a lease that expired during sleep is taken again, unless another tab has it", async () => {
    const { worker, topics } = await open(5);
    const messages = topics.messages();
    await messages.next();
    worker.errors.set("next", "delivery/not-owner");
    expect((await messages.next()).value).toMatchObject({ content: new Uint8Array([2]) });
    worker.errors.set("next", "delivery/not-owner").set("consumeAgain", "delivery/already-active");
    await expect(messages.next()).rejects.toMatchObject({ code: "delivery/not-owner" });
  });

  test("a signal ends the waiting with its reason", async () => {
    const { topics } = await open(0);
    const controller = new AbortController();
    const next = topics.messages({ signal: controller.signal }).next();
    setTimeout(() => controller.abort(new Error("enough")), 5);
    await expect(next).rejects.toThrow("enough");
  });
});

test("a sync with something left throws it, and says whether waiting helps", async () => {
  const { worker, topics } = await open(0);
  await topics.sync();
  const left = (cause: string) => ({ topic: "00", cause });
  worker.unfinished = [left("blocked"), left("deadline")];
  await expect(topics.sync()).rejects.toMatchObject({ code: "sync/incomplete", unfinished: worker.unfinished });
  worker.unfinished = [left("blocked")];
  await expect(topics.sync()).rejects.toBeInstanceOf(SyncIncompleteError);
  await expect(topics.sync()).rejects.toMatchObject({ code: "sync/blocked" });
});

test("a topic has the length of its kind", () => {
  expect(topicOf("group", new Uint8Array(16).fill(0xab))).toBe(`00${"ab".repeat(16)}`);
  expect(topicOf("identity", "AB".repeat(32))).toBe(`02${"ab".repeat(32)}`);
  expect(topicOf("group", new Uint8Array(32))).toBe("00".repeat(33));
  for (const wrong of [new Uint8Array(24), "zz".repeat(16), ""]) expect(() => topicOf("group", wrong)).toThrow("16 bytes");
});
