/** The two sides of a source's worker, with a source that is told what to do. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { RemudaError } from "../src/common/error.js";
import { Feed } from "../src/watchtower/feed.js";
import { feedsService } from "../src/feeds/service.js";
import { Host } from "../src/runtime/host.js";
import { type Channel, LEASE_MS, POLL_MS } from "../src/runtime/leader.js";
import type { FromWorker, ToWorker } from "../src/runtime/service.js";
import type { Spawn, WorkerLike } from "../src/runtime/supervisor.js";
import { Publisher } from "../src/bps/cohort.js";
import { ThreadLocks } from "../src/node/storage/locks.js";
import "./stepped-clock.js";


// These tests have no database, which would say whose stored feed an endpoint has.
vi.mock("../src/runtime/source-user.js", async (original) => ({
  ...(await original()),
  userOfFeed: async ({ user }) => user,
}));
// They have no stored session either.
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
afterEach(() => vi.useRealTimers());

/** A database, and the sources that are open on it. */
class Origin {
  readonly locks = new ThreadLocks();
  readonly channels = new Set<Channel>();
  /** The type of the messages that are lost between tabs. */
  loses = "";
  readonly rows: bigint[] = [];
  readonly sources: FakeSource[] = [];

  /** A worker that is no thread: the host behind messages that arrive a little later. */
  readonly spawn: Spawn = () => {
    const worker: WorkerLike = {
      postMessage: (message: ToWorker) => queueMicrotask(() => host.receive(structuredClone(message))),
      onmessage: null,
      onerror: null,
      terminate: () => undefined,
    };
    const post = (message: FromWorker) => queueMicrotask(() => worker.onmessage?.({ data: structuredClone(message) }));
    const open = async (options: { onEvent(event: unknown): void; sign?: (bytes: Uint8Array) => Promise<Uint8Array> }) => {
      const source = new FakeSource(this, options);
      this.sources.push(source);
      return source;
    };
    const module = { Feed: { open }, Subscriber: { open }, Publisher: { open }, networkChanged: () => undefined };
    const host = new Host(feedsService(async () => module), { locks: this.locks, channel: () => this.channel() }, post);
    return worker;
  };

  channel(): Channel {
    const channel: Channel = {
      onmessage: null,
      postMessage: (data) => {
        for (const other of this.channels) if (other !== channel && data.type !== this.loses) queueMicrotask(() => other.onmessage?.({ data }));
      },
      close: () => this.channels.delete(channel),
    };
    this.channels.add(channel);
    return channel;
  }

  feed(options = {}): Promise<Feed> {
    return Feed.open({ endpoint: "https://a.example", stream: "s", ...options }, this.spawn);
  }
}

class FakeSource {
  readonly key = "5a";
  readonly owner = "0b";
  isRunning = false;
  state = "idle";
  #end: (() => void) | null = null;
  fail: ((error: unknown) => void) | null = null;

  constructor(
    readonly origin: Origin,
    readonly options: { onEvent(event: unknown): void; sign?: (bytes: Uint8Array) => Promise<Uint8Array> },
  ) {}

  status() {
    return { state: this.state, storage: "ready", failure: null };
  }

  run(): Promise<void> {
    this.isRunning = true;
    this.tell("following");
    return new Promise((resolve, reject) => ([this.#end, this.fail] = [resolve, reject]));
  }

  tell(state: string, failure: unknown = null): void {
    this.state = state;
    this.options.onEvent({ type: "status", status: { ...this.status(), failure } });
  }

  store(item: bigint): void {
    this.origin.rows.push(item);
    this.options.onEvent({ type: "stored", lastItem: item });
  }

  async standing() {
    return { lastItem: BigInt(this.origin.rows.length), lastSequence: null };
  }

  async read(after: bigint) {
    return this.origin.rows.filter((item) => item > after).map((item) => ({ kind: "message", item }));
  }

  async publish(payload: Uint8Array) {
    return BigInt((await this.options.sign!(payload)).length);
  }

  close(): void {
    this.isRunning = false;
    this.#end?.();
  }
}

const settled = async () => {
  for (let turn = 0; turn < 50; turn++) await Promise.resolve();
};

describe("a feed", () => {
  test("hands out what is stored, then what comes, to each iterator by itself", async () => {
    const origin = new Origin();
    origin.rows.push(1n, 2n);
    const feed = await origin.feed();
    expect([feed.role, feed.status.state]).toEqual(["owner", "following"]);
    const seen: bigint[][] = [[], []];
    const readers = [0n, 1n].map(async (after, at) => {
      for await (const { item } of feed.items({ after })) seen[at]!.push(item);
    });
    await settled();
    origin.sources[0]!.store(3n);
    await settled();
    expect(seen).toEqual([[1n, 2n, 3n], [2n, 3n]]);
    await feed.close();
    await Promise.all(readers);
    await expect(feed.retry()).rejects.toMatchObject({ code: "client/closed" });
  });

  test("throws what stopped it after the last stored item, and goes on when it does", async () => {
    const origin = new Origin();
    const feed = await origin.feed();
    const source = origin.sources[0]!;
    const seen: bigint[] = [];
    const reading = (async () => {
      for await (const { item } of feed.items()) seen.push(item);
    })();
    await settled();
    source.store(1n);
    source.tell("failed", { code: "watchtower/gap", remedy: "re-enter-at-boundary", rule: "CIP-7: sequences", meaning: "a gap", atMs: 0 });
    await expect(reading).rejects.toMatchObject({ code: "watchtower/gap", remedy: "re-enter-at-boundary", rule: "CIP-7: sequences" });
    expect(seen).toEqual([1n]);
    source.tell("following");
    source.store(2n);
    await settled();
    const { value } = await feed.items({ after: 1n })[Symbol.asyncIterator]().next();
    expect(value).toMatchObject({ item: 2n });
  });

  test("ends an iterator with the reason of its signal", async () => {
    const feed = await new Origin().feed();
    const end = new AbortController();
    const next = feed.items({ signal: end.signal })[Symbol.asyncIterator]().next();
    await settled();
    end.abort(new Error("enough"));
    await expect(next).rejects.toThrow("enough");
  });

  test("of two tabs one runs it; the other reads what is stored, and takes over", async () => {
    vi.useFakeTimers();
    const origin = new Origin();
    const [one, two] = [await origin.feed(), await origin.feed()];
    expect([one.role, two.role]).toEqual(["owner", "follower"]);
    expect(origin.sources.map(({ isRunning }) => isRunning)).toEqual([true, false]);
    const next = two.items()[Symbol.asyncIterator]().next();
    await settled();
    origin.sources[0]!.store(1n);
    await vi.advanceTimersByTimeAsync(POLL_MS);
    expect((await next).value).toMatchObject({ item: 1n });
    await one.close();
    await settled();
    expect(two.role).toBe("owner");
    expect(origin.sources[1]!.isRunning).toBe(true);
  });

  test("a frozen owner is replaced, and follows with a new worker", async () => {
    vi.useFakeTimers();
    const origin = new Origin();
    const [one, two] = [await origin.feed(), await origin.feed()];
    origin.loses = "alive";
    await vi.advanceTimersByTimeAsync(LEASE_MS + 1_000);
    expect([one.role, two.role, origin.sources.length]).toEqual(["follower", "owner", 3]);
  });

  test("a trap restarts the worker, and its iterators continue", async () => {
    const origin = new Origin();
    const next = (await origin.feed()).items().next();
    origin.sources[0]!.fail!(new WebAssembly.RuntimeError("unreachable"));
    await expect.poll(() => origin.sources[1]?.isRunning).toBe(true);
    origin.sources[1]!.store(1n);
    expect((await next).value).toMatchObject({ item: 1n });
  });

  test("a follower's iterator ends with the owner's failure", async () => {
    const origin = new Origin();
    await origin.feed();
    const next = (await origin.feed()).items().next();
    origin.sources[0]!.tell("failed", { code: "watchtower/gap", remedy: "re-enter-at-boundary", rule: "", meaning: "a gap", atMs: 0 });
    await expect(next).rejects.toMatchObject({ code: "watchtower/gap" });
  });

  test("every tab is asked once for a missing key, also one that opens later", async () => {
    vi.useFakeTimers();
    const origin = new Origin();
    const asked: string[] = [];
    const open = async (name: string) =>
      (await origin.feed()).addEventListener("access-required", ({ detail }) => asked.push(`${name} ${detail.keyEpoch}`));
    await open("leader");
    await open("follower");
    const source = origin.sources[0]!;
    source.options.onEvent({ type: "access-required", keyEpoch: 7n });
    source.options.onEvent({ type: "status", status: { ...source.status(), state: "awaiting-key", missingEpochs: [7n] } });
    await open("late");
    await vi.advanceTimersByTimeAsync(5_000);
    expect(asked).toEqual(["leader 7", "follower 7", "late 7"]);
  });

  test("a database that fails stops it for good, with its code", async () => {
    const origin = new Origin();
    const feed = await origin.feed();
    const failures: string[] = [];
    feed.addEventListener("failure", ({ detail }) => failures.push(detail.code));
    const reading = feed.items()[Symbol.asyncIterator]().next();
    await settled();
    origin.sources[0]!.fail!(Object.assign(new Error("x"), { code: "store/quota", remedy: "surface", meaning: "full" }));
    await expect(reading).rejects.toMatchObject({ code: "store/quota" });
    expect([feed.status.state, failures]).toEqual(["failed", ["store/quota"]]);
  });

  test("nothing but what it can is called", async () => {
    const feed = await new Origin().feed();
    const call = (name: string) => feed.supervisor.call(name, []);
    await expect(call("run")).rejects.toBeInstanceOf(RemudaError);
    await expect(call("constructor")).rejects.toMatchObject({ code: "client/invalid-argument" });
  });
});

test("a publisher is signed for by the page, and learns when that refuses", async () => {
  const origin = new Origin();
  let refuses = false;
  const signer = async () => {
    if (refuses) throw new Error("the wallet is locked");
    return new Uint8Array(65);
  };
  const publisher = await Publisher.open({ endpoint: "wss://a.example", topic: "00", key: { owner: "0b", signer } }, origin.spawn);
  expect(publisher.owner).toBe("0b");
  expect(await publisher.publish(Uint8Array.of(1))).toBe(65n);
  refuses = true;
  await expect(publisher.publish(Uint8Array.of(1))).rejects.toThrow("the wallet is locked");
});

describe("a leader that cannot go on", () => {
  const ROTATED = { code: "watchtower/key-schedule", remedy: "halt", rule: "", meaning: "an unknown key", atMs: 0 };
  const pinned = (pubkey: string) => ({ schedule: [{ signingKeyId: 1n, pubkey, effectiveSequence: 1n }] });

  /** Opens a tab for each set of options. Only a leader that has pinned the key "new" works. */
  async function play(all: object[], seconds: number) {
    vi.useFakeTimers();
    const origin = new Origin();
    const feeds: Feed[] = [];
    for (const options of all) feeds.push(await origin.feed(options));
    const ended = vi.fn();
    feeds.at(-1)!.items().next().catch(ended);
    for (let step = 0; step < 4 * seconds; step++) {
      for (const source of origin.sources)
        if (source.state === "following" && source.options.schedule[0]?.pubkey !== "new") source.tell("failed", ROTATED);
      await vi.advanceTimersByTimeAsync(250);
    }
    return { roles: feeds.map(({ role }) => role), restarts: origin.sources.length - all.length, hasEnded: ended.mock.calls.length > 0 };
  }

  test("gives way until a tab works, whose iterators notice nothing", async () => {
    expect(await play(["old", "older", "new"].map(pinned), 30)).toMatchObject({ roles: ["follower", "follower", "owner"], hasEnded: false });
  });

  test("stays if the others have the same keys, or pin none", async () => {
    expect(await play([pinned("old"), pinned("old"), {}], 30)).toEqual({ roles: ["owner", "follower", "follower"], restarts: 0, hasEnded: true });
  });

  test("does not take turns with another tab that fails", async () => {
    expect(await play(["old", "older"].map(pinned), 300)).toEqual({ roles: ["follower", "owner"], restarts: 1, hasEnded: true });
  });

  test("stays if its own retry succeeds", async () => {
    vi.useFakeTimers();
    const origin = new Origin();
    const feeds = [await origin.feed(pinned("old")), await origin.feed(pinned("new"))];
    origin.sources[0]!.tell("failed", ROTATED);
    await vi.advanceTimersByTimeAsync(500);
    origin.sources[0]!.tell("following");
    await vi.advanceTimersByTimeAsync(30_000);
    expect(feeds.map(({ role }) => role)).toEqual(["owner", "follower"]);
  });

  test("cannot remove the items of the tab that replaced it", async () => {
    const origin = new Origin();
    const [halted, next] = [await origin.feed(), await origin.feed()];
    origin.sources[0]!.fail!(Object.assign(new Error("x"), { code: "store/quota", remedy: "surface", meaning: "full" }));
    await expect.poll(() => next.role).toBe("owner");
    await expect(halted.remove()).rejects.toMatchObject({ code: "client/subscription-in-use" });
  });
});
