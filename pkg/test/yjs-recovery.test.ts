/** A provider recovers from a failed start and from failed storage, and says what it waits for. */
import { afterEach, describe, expect, test, vi } from "vitest";
import * as Y from "yjs";
import { RateQueue } from "../src/cbqs/rate-queue.js";
import type { Remuda } from "../src/cbqs/remuda.js";
import { type ClientCode, RemudaError } from "../src/common/error.js";
import { restartable } from "../src/common/restart.js";
import { documentTable } from "../src/documents/table.js";
import { LaneCreator } from "../src/yjs/lane-creator.js";
import { RemudaProvider } from "../src/yjs.js";
import { append, b, open, poll, ROOM, stream, synced, textOf, watch } from "./yjs-harness.js";

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/** A `connect()` that fails with each of `codes` once, and then opens. */
function failing(...codes: ClientCode[]): { connection: Promise<Remuda>; start: () => Promise<Remuda> } {
  const start = vi.fn(async () => {
    const code = codes.shift();
    if (code) throw RemudaError.client(code);
    return b.open();
  });
  return { connection: restartable(start), start };
}

/** Lets the clocks of providers that are made from now on run `ms` ahead at each call. */
function fastClock(): (ms: number) => Promise<unknown> {
  vi.useFakeTimers({ shouldAdvanceTime: true, toFake: ["setTimeout", "clearTimeout", "performance"] });
  return (ms) => vi.advanceTimersByTimeAsync(ms);
}

describe("a failed start", () => {
  test.each(["client/access-unreachable", "client/wasm-missing", "client/no-worker"] as const)(
    "with %s is reported and retried, and loses no edit",
    async (code) => {
      const { connection } = failing(code, code);
      const wrapped = connection.then((remuda) => remuda);
      const { text, provider, errors } = watch(new RemudaProvider(wrapped, ROOM, new Y.Doc()));
      text.insert(0, "early");
      await expect(connection).rejects.toMatchObject({ code });
      await poll(() => [provider.error?.code, provider.saveError?.code]).toEqual([code, code]);
      await provider.whenLoaded;
      stream.connect(b.client);
      expect([textOf([await append(0)]), errors, provider.error]).toEqual(["early", [code], null]);
    },
  );

  test("is repeated once for all documents of the connection", async () => {
    const { connection, start } = failing("client/access-unreachable", "client/access-unreachable");
    const providers = [1, 2, 3].map(() => new RemudaProvider(connection, ROOM, new Y.Doc()));
    await Promise.all(providers.map(({ whenLoaded }) => whenLoaded));
    const late = new RemudaProvider(connection, ROOM, new Y.Doc());
    await late.whenLoaded;
    expect(new Set([...providers, late].map(({ remuda }) => remuda)).size).toBe(1);
    expect(start).toHaveBeenCalledTimes(3);
  });

  test("that needs a sign-in closes the provider until `connect()`", async () => {
    const { connection, start } = failing("client/access-denied");
    const { provider, errors } = watch(new RemudaProvider(connection, ROOM, new Y.Doc()));
    await expect(provider.whenSynced).rejects.toMatchObject({ code: "client/access-denied" });
    expect([errors, provider.shouldConnect]).toEqual([["client/access-denied"], false]);
    expect(start).toHaveBeenCalledTimes(1);
    provider.connect();
    await provider.whenLoaded;
    stream.connect(b.client);
    await provider.whenSynced;
    expect(provider.error).toBeNull();
  });

  test("is not repeated after `destroy()`", async () => {
    const pass = fastClock();
    const { connection, start } = failing("client/access-unreachable");
    const { provider, errors } = watch(new RemudaProvider(connection, ROOM, new Y.Doc()));
    await poll(() => errors).toHaveLength(1);
    provider.destroy();
    await pass(20_000);
    expect(start).toHaveBeenCalledTimes(1);
  });
});

describe("storage", () => {
  test("that cannot be read is reported, and read again", async () => {
    const first = await open();
    first.text.insert(0, "stored");
    await first.provider.whenStored();
    await b.close();
    const remuda = await b.open();
    const broken = vi.spyOn(documentTable, "values").mockRejectedValue(RemudaError.client("client/document-store"));
    const { provider, text, errors } = watch(new RemudaProvider(remuda, ROOM, new Y.Doc()));
    await poll(() => errors).toEqual(["client/document-store"]);
    broken.mockRestore();
    await provider.whenLoaded;
    expect([text.toJSON(), provider.error]).toEqual(["stored", null]);
  });

  test("that is opened anew during a write gets every waiting edit", async () => {
    const { provider, text } = await open();
    const { write } = documentTable;
    let { generation } = documentTable;
    const last = generation + 2;
    vi.spyOn(documentTable, "generation", "get").mockImplementation(() => generation);
    vi.spyOn(documentTable, "write").mockImplementation((changes) => {
      generation = Math.min(generation + 1, last);
      return write(changes);
    });
    text.insert(0, "a");
    await provider.whenStored();
    await b.close();
    expect((await open()).text.toJSON()).toBe("a");
  });
});

describe("a stall", () => {
  test("of a connection that never opens is reported", async () => {
    const pass = fastClock();
    const { provider, errors } = watch(new RemudaProvider(new Promise<Remuda>(() => undefined), ROOM, new Y.Doc()));
    const shown: unknown[] = [];
    provider.on("sync-status", () => shown.push(provider.error?.details));
    await pass(30_000);
    expect([errors, shown.at(-1)]).toEqual([["client/no-progress"], expect.stringContaining("access endpoint")]);
    provider.destroy();
  });

  test("of an append is reported until it is confirmed", async () => {
    const pass = fastClock();
    const { provider, text, errors } = await synced();
    text.insert(0, "a");
    const { payload } = await append(0);
    await pass(10_000);
    expect([errors, provider.saveError?.details]).toEqual([["client/no-progress"], expect.stringContaining("edits")]);
    stream.commit([payload]);
    await poll(() => [provider.pendingDurable, provider.error]).toEqual([0, null]);
  });

  test("names the client's last failure", async () => {
    const pass = fastClock();
    const { provider, errors } = await open();
    provider.remuda?.report(RemudaError.client("client/access-unreachable"));
    provider.remuda?.report({ code: "transport/closed" });
    await pass(6_000);
    expect(errors).toEqual(["client/access-unreachable"]);
  });

  test("after an offline start is no `saveError`", async () => {
    const pass = fastClock();
    const { provider, text } = await open();
    text.insert(0, "a");
    provider.remuda?.report(RemudaError.client("client/access-unreachable"));
    await pass(6_000);
    expect([provider.error?.code, provider.saveError]).toEqual(["client/access-unreachable", null]);
  });

  test("without a network is no `saveError`, and ends with the outage", async () => {
    const pass = fastClock();
    vi.stubGlobal("fetch", () => Promise.reject(new TypeError("offline")));
    const { provider, text, errors } = await open();
    text.insert(0, "a");
    await pass(6_000);
    expect([errors, provider.error?.code, provider.saveError]).toEqual([["transport/offline"], errors[0], null]);
    stream.connect(b.client);
    await poll(() => [provider.synced, provider.error]).toEqual([true, null]);
  });
});

test("`sync-status` fires when only `synced` changes", async () => {
  stream.commit([Uint8Array.of(0, 0, 0)]);
  const { provider } = await open();
  const seen: boolean[] = [];
  provider.on("sync-status", () => seen.push(provider.synced && !provider.archived));
  stream.connect(b.client);
  await poll(() => seen).toContain(true);
});

describe("new lanes above the rate limit", () => {
  /** A provider that creates `limit` lanes in each minute. */
  function limited(limit: number, onCreated = () => undefined): { creator: LaneCreator; refusals: () => number } {
    let [created, refusals] = [[] as number[], 0];
    const createLane = async (): Promise<void> => {
      created = created.filter((atMs) => atMs > performance.now() - 60_000);
      if (created.length < limit) return void created.push(performance.now());
      refusals += 1;
      throw { code: "provider/rate-limited" };
    };
    const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
    const creations = new RateQueue(wait);
    const remuda = { creations, createLane: () => creations.run(createLane) };
    return { creator: new LaneCreator(remuda as never, onCreated), refusals: () => refusals };
  }

  test("wait for their turn, and only the first of them asks", async () => {
    const pass = fastClock();
    let progress = 0;
    const { creator, refusals } = limited(256, () => void progress++);
    const all = Promise.all(Array.from({ length: 600 }, (_, nonce) => creator.create(`${nonce}`)));
    await pass(30_000);
    expect([creator.isWaiting("0"), creator.isWaiting("599")]).toEqual([false, true]);
    await pass(100_000);
    await all;
    expect([creator.isWaiting("599"), refusals() < 600, progress]).toEqual([false, true, 600]);
  });

  test("fail if the limit never lifts", async () => {
    const pass = fastClock();
    const refused = expect(limited(0).creator.create("a")).rejects.toMatchObject({ code: "provider/rate-limited" });
    await pass(80_000);
    await refused;
  });
});
