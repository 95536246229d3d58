import { afterEach, describe, expect, test, vi } from "vitest";
import { RemudaError } from "../src/common/error.js";
import { LEASE_MS, POLL_MS, TAKE_MS } from "../src/runtime/leader.js";
import { DURABLE, FAILED, FakeChannel, LANE, Origin, PROVISIONAL, SPEC, Tab, record, settle, status } from "./fakes.js";

const RECORD = { lane: LANE, payload: new Uint8Array([1]) };

async function tabs(count: number): Promise<{ origin: Origin; tabs: Tab[] }> {
  const origin = new Origin();
  const all = Array.from({ length: count }, () => new Tab(origin));
  for (const tab of all) await tab.open();
  return { origin, tabs: all };
}

afterEach(() => vi.useRealTimers());

describe("ownership", () => {
  test("the first tab owns the network, the others follow", async () => {
    const { tabs: [first, second] } = await tabs(2);
    expect(first!.client.isRunning).toBe(true);
    expect(second!.client.isRunning).toBe(false);
  });

  test("an owner broadcasts its events only once it has a follower, even one whose greeting was lost", async () => {
    vi.useFakeTimers();
    const { origin, tabs: [owner] } = await tabs(1);
    const heard: string[] = [];
    new FakeChannel(origin).onmessage = ({ data }) => heard.push(data.type);
    owner!.client.emit({ type: "status", status: status({ clockOffsetMs: 1 }) });
    await vi.advanceTimersByTimeAsync(LEASE_MS);
    expect(new Set(heard)).toEqual(new Set(["alive"]));

    origin.loses = "hello";
    const follower = new Tab(origin);
    await follower.open();
    origin.loses = null;
    await vi.advanceTimersByTimeAsync(LEASE_MS / 2);
    owner!.client.emit({ type: "status", status: status({ clockOffsetMs: 2 }) });
    await vi.advanceTimersByTimeAsync(1);
    expect(follower.events("status").at(-1)).toMatchObject({ status: { clockOffsetMs: 2 } });
  });

  test("the lock passes when the owner closes", async () => {
    const { tabs: [first, second] } = await tabs(2);
    await first!.call("close");
    await settle();
    expect(second!.client.isRunning).toBe(true);
    expect(second!.posted).toContainEqual({ type: "role", role: "owner" });
  });

  test("the lock passes when the owner is killed, to exactly one", async () => {
    const { tabs: [first, second, third] } = await tabs(3);
    first!.kill();
    await settle();
    expect([second!.client.isRunning, third!.client.isRunning]).toEqual([true, false]);
  });

  test("a tab that closes while it follows leaves the queue", async () => {
    const { tabs: [first, second, third] } = await tabs(3);
    await second!.call("close");
    first!.kill();
    await settle();
    expect([second!.client.isRunning, third!.client.isRunning]).toEqual([false, true]);
  });

  test("the end of the network loop, unasked, breaks the worker and frees the lock", async () => {
    const { tabs: [first, second] } = await tabs(2);
    first!.client.fail(Object.assign(new Error("x"), { code: "store/unknown", remedy: "retry", meaning: "m" }));
    await settle();
    expect(first!.posted.at(-1)).toMatchObject({ type: "broken", error: { code: "store/unknown" } });
    expect(second!.client.isRunning).toBe(true);
  });

  test("an owner that is silent for a lease is replaced, and follows once it wakes", async () => {
    vi.useFakeTimers();
    const { origin, tabs: [frozen, follower] } = await tabs(2);
    await vi.advanceTimersByTimeAsync(3 * LEASE_MS);
    expect(follower!.client.isRunning, "an owner that shows that it lives stays").toBe(false);
    origin.loses = "alive";
    await vi.advanceTimersByTimeAsync(LEASE_MS - 2 * POLL_MS);
    expect(follower!.client.isRunning).toBe(false);
    await vi.advanceTimersByTimeAsync(3 * POLL_MS);
    expect(follower!.client.isRunning).toBe(true);
    expect(frozen!.posted.at(-1)).toMatchObject({ type: "broken", error: { code: "client/owner-replaced" } });
  });

  test("a database that is gone breaks the worker before anyone hears of failed subscriptions", async () => {
    const { tabs: [first] } = await tabs(1);
    first!.client.emit({ type: "status", status: status({ storage: "evicted" }) });
    expect(first!.events("status").filter((event) => event.type === "status" && event.status.storage === "evicted")).toEqual([]);
    expect(first!.posted.at(-1)).toMatchObject({ type: "broken", error: { code: "store/evicted" } });
  });

  test("a trap that no promise carries breaks the worker", async () => {
    const { tabs: [first] } = await tabs(1);
    first!.host.report(new WebAssembly.RuntimeError("unreachable"));
    expect(first!.posted.at(-1)).toMatchObject({ type: "broken", error: { code: "client/trap" } });
  });

  test("an uncaught error that is no trap is reported, not swallowed", async () => {
    const { tabs: [first] } = await tabs(1);
    first!.host.report(new TypeError("odd"));
    expect(first!.posted.at(-1)).toMatchObject({ type: "failure", error: { code: "client/unexpected", details: expect.stringContaining("odd") } });
  });
});

describe("subscriptions", () => {
  test("the owner opens what a follower subscribes to, and drops it when the follower is gone", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    const key = await follower!.call("subscribe", SPEC);
    await settle();
    expect(owner!.client.open).toContain(key);
    follower!.kill();
    await settle();
    expect(owner!.client.open).not.toContain(key);
  });

  test("what another tab still wants stays open", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    const key = await owner!.call("subscribe", SPEC);
    await follower!.call("subscribe", SPEC);
    await settle();
    await owner!.call("unsubscribe", key);
    expect(owner!.client.open).toContain(key);
    await follower!.call("unsubscribe", key);
    await settle();
    expect(owner!.client.open).not.toContain(key);
  });

  test("a new owner opens what its followers want", async () => {
    const { tabs: [first, second, third] } = await tabs(3);
    const key = await third!.call("subscribe", SPEC);
    first!.kill();
    await settle();
    expect(second!.client.open).toContain(key);
  });

  test("as many unsubscriptions as subscriptions", async () => {
    const { tabs: [owner] } = await tabs(1);
    const key = await owner!.call("subscribe", SPEC);
    await owner!.call("subscribe", SPEC);
    await owner!.call("unsubscribe", key);
    expect(owner!.client.open).toContain(key);
    await owner!.call("unsubscribe", key);
    expect(owner!.client.open).not.toContain(key);
  });

  test("subscribing again while unsubscribing ends subscribed", async () => {
    const { tabs: [owner] } = await tabs(1);
    const key = await owner!.call("subscribe", SPEC);
    const again = [owner!.call("unsubscribe", key), owner!.call("subscribe", SPEC)];
    await Promise.all(again);
    expect(owner!.client.open).toContain(key);
  });
});

describe("followers", () => {
  test("see the owner's events and status", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    owner!.client.emit({ type: "status", status: status({ storage: "quota" }) });
    owner!.client.emit({ type: "transition", key: "k", transition: "void", fromEpoch: 0n, toEpoch: 1n, discarded: 3, returned: 0 });
    await settle();
    expect(follower!.events("status").at(-1)).toMatchObject({ status: { connection: "open", storage: "quota" } });
    expect(follower!.events("transition")).toHaveLength(1);
  });

  test("learn the status when they come late", async () => {
    const { origin, tabs: [owner] } = await tabs(1);
    owner!.client.emit({ type: "status", status: status() });
    const late = new Tab(origin);
    await late.open();
    await settle();
    expect(late.events("status").at(-1)).toMatchObject({ status: { connection: "open" } });
  });

  test("find rows by looking, when every message is lost", async () => {
    vi.useFakeTimers();
    const { origin, tabs: [, follower] } = await tabs(2);
    origin.isDeaf = true;
    const key = await follower!.call("subscribe", SPEC);
    origin.commit(key, [record(1n)]);
    await vi.advanceTimersByTimeAsync(POLL_MS + 1);
    expect(follower!.events("committed")).toEqual([{ type: "committed", key, lastItem: 1n }]);
    await vi.advanceTimersByTimeAsync(POLL_MS * 4);
    expect(follower!.events("committed")).toHaveLength(1);
  });

  test("append into the database by themselves, and tell the owner", async () => {
    const { origin, tabs: [owner, follower] } = await tabs(2);
    const { entry } = await follower!.call("append", RECORD);
    expect(origin.outbox).toMatchObject([{ entry, state: "queued", lane: LANE }]);
    await settle();
    expect([owner!.client.looks, follower!.client.looks]).toEqual([1, 0]);
    for (const change of [PROVISIONAL, DURABLE]) owner!.client.emit(origin.advance(entry, change));
    await settle();
    for (const tab of [owner!, follower!]) expect(tab.events("append")).toMatchObject([PROVISIONAL, DURABLE]);
  });

  test("find what became of their appends by looking, when every message is lost, and remind the owner", async () => {
    vi.useFakeTimers();
    const { origin, tabs: [owner, follower] } = await tabs(2);
    origin.isDeaf = true;
    const { entry } = await follower!.call("append", RECORD);
    const { entry: gone } = await follower!.call("append", RECORD);
    origin.isDeaf = false;
    await vi.advanceTimersByTimeAsync(POLL_MS + 1);
    expect(owner!.client.looks, "the owner learns of it late").toBeGreaterThan(0);
    origin.isDeaf = true;
    origin.advance(entry, FAILED);
    owner!.client.dismiss(gone);
    await vi.advanceTimersByTimeAsync(POLL_MS * 4);
    expect(follower!.events("append"), "once").toMatchObject([{ entry, ...FAILED }]);
    expect(follower!.events("forgotten")).toEqual([{ type: "forgotten", entry: gone }]);
  });

  test("what the dead owner settled and did not tell is found by the next", async () => {
    const { origin, tabs: [owner, follower] } = await tabs(2);
    const { entry } = await follower!.call("append", RECORD);
    origin.advance(entry, DURABLE);
    owner!.kill();
    await settle();
    expect(follower!.client.isRunning).toBe(true);
    expect(follower!.events("append")).toMatchObject([{ entry, ...DURABLE }]);
  });

  test("dismiss a failure through the owner", async () => {
    const { origin, tabs: [owner, follower] } = await tabs(2);
    const { entry } = await follower!.call("append", RECORD);
    owner!.client.emit(origin.advance(entry, FAILED));
    await follower!.call("dismiss", entry);
    await settle();
    expect(await follower!.call("outbox", 0n, 100)).toEqual([]);
  });

  test("ask by the owner, and get its errors with their codes", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    owner!.client.laneAnswer = () =>
      Promise.reject(Object.assign(new Error(), { code: "provider/LaneLimit", remedy: "surface", meaning: "m" }));
    await expect(follower!.call("createLane", {})).rejects.toMatchObject({ code: "provider/LaneLimit", remedy: "surface" });
  });

  test("lanes are made, closed and listed by the owner; a data key reaches every tab", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    expect(await follower!.call("createLane", {})).toMatchObject({ lane: LANE, status: "active" });
    expect(await follower!.call("closeLane", LANE)).toMatchObject({ lane: LANE, status: "closed" });
    expect(await follower!.call("listLanes", null, 2)).toMatchObject({ lanes: [{ lane: LANE }], nextAfter: null });
    expect(owner!.client.lanes).toHaveLength(1);
    await follower!.call("addDataKey", { generation: 3n, key: new Uint8Array(32) });
    await expect.poll(() => [owner!.client.dataKeys, follower!.client.dataKeys]).toEqual([[3n], [3n]]);
  });

  test("a request that the dead owner took has no known outcome; it is not made again", async () => {
    const { tabs: [owner, follower] } = await tabs(2);
    owner!.client.laneAnswer = () => new Promise(() => undefined);
    const answer = follower!.call("createLane", {});
    answer.catch(() => undefined);
    await settle();
    owner!.kill();
    await expect(answer).rejects.toMatchObject({ code: "client/owner-lost" });
    expect(follower!.client.lanes).toHaveLength(0);
  });

  test("a request that no owner took is made by the next one", async () => {
    const { origin, tabs: [owner, follower] } = await tabs(2);
    origin.isDeaf = true;
    const answer = follower!.call("createLane", {});
    await settle();
    origin.isDeaf = false;
    owner!.kill();
    expect(await answer).toMatchObject({ lane: LANE });
    expect(follower!.client.lanes).toHaveLength(1);
  });

  test("a request that no owner takes in time is given back", async () => {
    vi.useFakeTimers();
    const { origin, tabs: [, follower] } = await tabs(2);
    origin.loses = "call";
    const answer = follower!.call("createLane", {});
    answer.catch(() => undefined);
    await vi.advanceTimersByTimeAsync(TAKE_MS + 1);
    // The page adds the remedy to the worker's code.
    const error = await answer.catch((thrown) => new RemudaError(thrown));
    expect(error).toMatchObject({ code: "client/owner-unreachable", remedy: "retry" });
  });
});

test("a signer that is a function is asked in the page", async () => {
  const { tabs: [tab] } = await tabs(1);
  tab!.onPost = (message) => {
    if (message.type === "call") tab!.host.receive({ type: "result", id: message.id, value: new Uint8Array([7]) });
  };
  expect(await tab!.client.options.sign(new Uint8Array(32))).toEqual(new Uint8Array([7]));
  tab!.onPost = (message) => {
    if (message.type !== "call") return;
    tab!.host.receive({ type: "error", id: message.id, error: { code: "client/unexpected", remedy: "surface", meaning: "no" } });
  };
  await expect(tab!.client.options.sign(new Uint8Array(32))).rejects.toMatchObject({ code: "client/unexpected" });
});

test("a refusal to open is the caller's error", async () => {
  const tab = new Tab(new Origin(), { load: () => Promise.reject(new Error("404")) });
  await expect(tab.open()).rejects.toMatchObject({ code: "client/unexpected", details: expect.stringContaining("404") });
});
