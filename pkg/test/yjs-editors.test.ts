/** The orders in which editors make, connect and replace providers. */
import { expect, test, vi } from "vitest";
import { Awareness, applyAwarenessUpdate } from "y-protocols/awareness";
import * as Y from "yjs";
import { RemudaError } from "../src/common/error.js";
import { AWARENESS, decode } from "../src/documents/message.js";
import { Hub } from "../src/yjs/hub.js";
import { keepDocuments } from "../src/yjs/keeper.js";
import { RemudaProvider } from "../src/yjs.js";
import { b, open, poll, ROOM, stream, synced, written } from "./yjs-harness.js";

/** A provider with `connect: false` for a stored document. Another provider has loaded that document meanwhile. */
async function unconnected(): Promise<RemudaProvider> {
  const first = await open();
  first.text.insert(0, "stored");
  await first.provider.whenStored();
  await b.close();
  const remuda = await b.open();
  const provider = new RemudaProvider(remuda, ROOM, new Y.Doc(), { connect: false });
  await new RemudaProvider(remuda, ROOM, new Y.Doc()).whenLoaded;
  return provider;
}

test.each([true, false])("a late observer gets the stored copy as a change; connects: %s", async (connects) => {
  const provider = await unconnected();
  const seen: unknown[] = [];
  provider.doc.getText().observe(({ delta }) => seen.push(...delta));
  if (connects) provider.connect();
  await poll(() => seen).toEqual([{ insert: "stored" }]);
});

test("`connect: false` loads for `whenLoaded`", async () => {
  const provider = await unconnected();
  await provider.whenLoaded;
  expect([provider.doc.getText().toJSON(), provider.shouldConnect]).toEqual(["stored", false]);
});

test("`connect: false` loads and stores for an edit", async () => {
  const provider = await unconnected();
  provider.doc.getMap("map").set("key", 1);
  await poll(() => [provider.doc.getText().toJSON(), provider.stored]).toEqual(["stored", true]);
});

test.each(["before", "after"])(
  "a provider that is made %s the last one is destroyed shows its cursor",
  async (order) => {
    const { provider: last } = await synced();
    const reader = new Awareness(new Y.Doc());
    const cursor = (): unknown => {
      for (const message of stream.presence.splice(0).map(decode))
        if (message?.kind === AWARENESS) applyAwarenessUpdate(reader, message.bytes, null);
      return reader.getStates().get(last.doc.clientID)?.cursor;
    };
    for (let place = 0; place <= 50; place++) last.awareness.setLocalStateField("cursor", place);
    await poll(cursor).toBe(50);
    if (order === "after") last.destroy();
    const next = new RemudaProvider(last.remuda as never, ROOM, last.doc);
    next.awareness.setLocalStateField("cursor", "next");
    await next.whenSynced;
    last.destroy();
    const startMs = performance.now();
    await next.remuda?.wait(50);
    await poll(cursor).toBe("next");
    // A renewal must not be what brings it back.
    expect(performance.now() - startMs).toBeLessThan(10_000);
    for (const doc of [reader.doc, last.doc]) doc.destroy();
  },
);

test("a refused snapshot is reported once, and built again only when a caller asks", async () => {
  vi.useFakeTimers({ shouldAdvanceTime: true, toFake: ["setTimeout", "clearTimeout", "performance"] });
  try {
    const put = vi.fn(async () => undefined).mockRejectedValue(RemudaError.client("client/snapshot-refused"));
    const { provider, errors } = await synced(new Y.Doc(), { snapshots: { get: async () => null, put } });
    for (let round = 0; round < 12; round++) {
      stream.commit([written("large")]);
      await vi.advanceTimersByTimeAsync(10_000);
      await poll(() => errors).toEqual(["client/snapshot-refused"]);
    }
    expect(put).toHaveBeenCalledTimes(1);
    await expect(provider.whenArchived()).rejects.toMatchObject({ code: "client/snapshot-refused" });
    put.mockResolvedValue(undefined);
    await provider.whenArchived();
    expect([errors.length, put.mock.calls.length]).toEqual([1, 3]);
  } finally {
    vi.useRealTimers();
  }
});

test("a keeper reports a refused snapshot once, and leaves it alone in its next rounds", async () => {
  const remuda = await b.open();
  stream.connect(b.client);
  const due = vi.fn(async () => Response.json({ generation: 0, lanes: [{ lane: ROOM.document }] }));
  vi.stubGlobal("fetch", due);
  const build = vi.spyOn(Hub.of(remuda), "complete").mockResolvedValue(RemudaError.client("client/snapshot-refused"));
  const [end, onError] = [new AbortController(), vi.fn()];
  const kept = keepDocuments(remuda, { signal: end.signal, intervalMs: 1, onError });
  await poll(() => due.mock.calls.length).toBeGreaterThan(5);
  end.abort();
  await kept;
  expect([build.mock.calls.length, onError.mock.calls.length]).toEqual([1, 1]);
});
