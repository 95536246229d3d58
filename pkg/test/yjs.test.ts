import "fake-indexeddb/auto";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { describe, expect, test, vi } from "vitest";
import * as Y from "yjs";
import { documentTable } from "../src/documents/table.js";
import type { RecordItem } from "../src/cbqs/types.js";
import { ANSWERED, Joiner, REQUEST, UPDATE, decode, encode, split } from "../src/documents/message.js";
import type { Row } from "../src/documents/row-store.js";
import { RemudaProvider } from "../src/yjs.js";
import { CONNECT, FAILED, LANE, record, status } from "./fakes.js";
import { AWARENESS } from "./scripted-stream.js";
import { append, b, newBrowser, open, poll, ROOM, stream, synced, textOf, written } from "./yjs-harness.js";

async function rows(): Promise<Row[]> {
  const key = (await documentTable.keys([])).find(([owner]) => owner!.includes(CONNECT.database));
  return key ? documentTable.values(key.slice(0, 1)) : [];
}

test("a halt of the client rejects what waits for it", async () => {
  const { text, provider } = await open();
  text.insert(0, "a");
  const waits = Promise.allSettled([provider.whenSynced, provider.whenDurable()]);
  b.client.emit({ type: "status", status: status({ connection: "closed", halted: { ...FAILED.failure, atMs: 0 } }) });
  expect(await waits).toMatchObject(Array(2).fill({ reason: { code: FAILED.failure.code } }));
});

describe("own edits", () => {
  test("reach the outbox when the provider is destroyed before it has loaded", async () => {
    const provider = new RemudaProvider(b.open(), ROOM, new Y.Doc());
    provider.doc.getText().insert(0, "last words");
    provider.destroy();
    await poll(() => textOf(b.origin.outbox)).toBe("last words");
  });

  test("are merged while an append is on its way, and durable when all of them are", async () => {
    const { text, provider } = await synced();
    text.insert(0, "a");
    const first = await append(0);
    for (const letter of "bcd") {
      text.insert(text.length, letter);
      await provider.whenStored();
    }
    expect(stream.appends).toHaveLength(1);
    let isDurable = false;
    void provider.whenDurable().then(() => (isDurable = true));
    first.accept();
    const second = await append(1);
    expect([textOf(stream.appends), provider.pendingDurable]).toEqual(["abcd", 2]);
    stream.commit([first.payload]);
    await poll(() => provider.pendingDurable).toBe(1);
    expect(isDurable).toBe(false);
    stream.commit([second.payload]);
    await poll(() => [isDurable, provider.pendingDurable]).toEqual([true, 0]);
  });

  test("offline take each other's place in the outbox, and are there after a reload", async () => {
    const { text } = await open();
    for (const letter of "abc") {
      text.insert(text.length, letter);
      await poll(() => [b.origin.outbox.length, textOf(b.origin.outbox)]).toEqual([1, text.toJSON()]);
    }
    await b.close();
    const again = await open();
    expect([again.text.toJSON(), again.provider.pendingDurable]).toEqual(["abc", 1]);
  });

  test("are appended again when they became no record, and kept when nobody takes them", async () => {
    const { text, provider, errors } = await synced();
    text.insert(0, "a");
    (await append(0)).refuse("provider/encryption-generation-stale");
    expect([textOf([await append(1)]), errors]).toEqual(["a", []]);
    (await append(1)).refuse("provider/verb-denied");
    await expect(provider.whenDurable()).rejects.toMatchObject({ code: "provider/verb-denied" });
    expect([errors, provider.pendingDurable]).toEqual([["provider/verb-denied"], 1]);
  });

  test("are not called stored while the storage is full, and are stored once it is not", async () => {
    const { text, provider, errors } = await open();
    const full = vi.spyOn(IDBObjectStore.prototype, "put").mockImplementation(() => {
      throw new DOMException("full", "QuotaExceededError");
    });
    text.insert(0, "a");
    await expect(provider.whenStored()).rejects.toMatchObject({ code: "store/quota" });
    expect([provider.stored, errors]).toEqual([false, ["store/quota"]]);
    full.mockRestore();
    await poll(() => [provider.stored, provider.saveError]).toEqual([true, null]);
  });

  test("are visible after a reload although what they build on was never verified", async () => {
    const { text, provider } = await synced();
    stream.paint(5n, written("theirs"));
    await poll(() => text.length).toBe(6);
    text.insert(6, " mine");
    await provider.whenStored();
    await b.close();
    const again = await open();
    expect([again.text.toJSON(), again.provider.assurance]).toEqual(["theirs mine", "none"]);
  });
});

describe("a document", () => {
  test("is what is stored, then what comes, with the durable part apart", async () => {
    b.origin.commit(`scoped-proofs:${LANE}`, [{ ...(record(1n) as RecordItem), payload: written("stored") }]);
    const { text, provider } = await synced();
    expect(text.toJSON()).toBe("stored");
    stream.commit([written("more")]);
    text.insert(0, "own ");
    await poll(() => text.length).toBe("own storedmore".length);
    expect(provider.durableDoc.getText().length).toBe("storedmore".length);
  });

  test("that had something in it before is appended", async () => {
    const doc = new Y.Doc();
    doc.getText().insert(0, "before");
    await open(doc);
    stream.connect(b.client);
    expect(textOf([await append(0)])).toBe("before");
  });

  test("leaves out what is no update, and says so", async () => {
    const { text, errors } = await synced();
    stream.commit([Uint8Array.of(UPDATE, 200, 200), written("fine")]);
    await poll(() => [text.toJSON(), errors]).toEqual(["fine", ["client/not-an-update"]]);
  });

  test("takes storage by its size, not by its number of updates", async () => {
    const { text, provider } = await synced();
    const theirs = new Y.Doc();
    for (let batch = 0; batch < 300; batch++) stream.commit(Array.from("0123456789", (key) => written(key, theirs)));
    await poll(() => text.length).toBe(3_000);
    await poll(async () => (await rows()).reduce((sum, { bytes }) => sum + bytes.length, 0)).toSatisfy((bytes: number) => bytes > 3_000 && bytes < 4_500);
    provider.disconnect();
    for (let key = 0; key < 1_000; key++) await text.insert(text.length, "x");
    await provider.whenStored();
    expect((await rows()).length).toBeLessThan(200);
    expect((await open()).text.toJSON()).toBe(text.toJSON());
  });

  test("fetches a batch that its subscription skipped", async () => {
    const { text } = await synced();
    stream.commit([written("a")], false);
    stream.commit([written("b")]);
    await poll(() => text.length).toBe(2);
  });

  test("is not synced while the snapshot store is down, and still exchanges edits", async () => {
    stream.commit([written("old")]);
    stream.isStoreDown = true;
    const { text, provider, errors } = await open();
    stream.connect(b.client);
    text.insert(0, "own");
    await poll(() => errors).toEqual(["client/snapshot-store"]);
    stream.commit([(await append(0)).payload, written("new")]);
    await provider.whenDurable();
    expect([text.length, provider.synced, provider.assurance]).toEqual([6, false, "none"]);
    stream.isStoreDown = false;
    await provider.whenSynced;
    expect([text.length, provider.assurance]).toEqual([9, "lane-set"]);
  });
});

describe("a snapshot", () => {
  test("has nothing provisional, and may lie between the parts of a large update", async () => {
    const { provider } = await synced();
    const [first, second] = split(decode(written("x".repeat(100_000)))!.bytes);
    stream.paint(9n, written("provisional"));
    stream.commit([first!]);
    await poll(() => provider.durable).not.toBeNull();
    await provider.whenArchived();
    await b.close();
    stream.expire();
    stream.commit([second!], false);
    newBrowser();
    expect((await synced()).text.length).toBe(100_000);
  });

  test("is encrypted again at once after a key rotation, also when it is large and records follow it", async () => {
    stream.commit([written("x".repeat(1_000_000))]);
    const { provider } = await synced();
    await provider.whenArchived();
    await b.close();
    stream.commit([written("y")], false);
    stream.generation = 1n;
    newBrowser();
    await synced();
    await poll(() => stream.snapshot?.generation).toBe(1n);
  });

  test("is not published over an unreadable record", async () => {
    const { provider, text } = await synced();
    stream.commit([null, written("readable")]);
    await poll(() => provider.synced).toBe(false);
    await expect(provider.whenArchived()).rejects.toMatchObject({ code: "encryption/no-key" });
    expect([stream.snapshot, text.toJSON(), provider.assurance]).toEqual([null, "readable", "none"]);
  });
});

test("what a void took from somebody who is gone is appended by one who still has it, and what came back is not", async () => {
  const { text, provider } = await synced();
  const seen: string[] = [];
  provider.on("void", ({ transition }) => seen.push(transition));
  provider.on("assurance", (assurance) => seen.push(assurance));
  const back = written("back");
  stream.paint(1n, written("lost"));
  stream.paint(2n, back);
  await poll(() => text.length).toBe(8);
  stream.crash();
  stream.commit([back], false);
  expect([textOf([await append(0)]), seen]).toEqual(["lost", ["none", "void"]]);
});

test("what was painted and is not in the verified history counts as unproven until it is", async () => {
  const { text, provider } = await synced();
  const seen: string[] = [];
  provider.on("assurance", (assurance) => seen.push(assurance));
  const payload = written("true");
  stream.paint(0n, payload);
  stream.paint(1n, written("untrue"));
  await poll(() => text.length).toBe(10);
  stream.commit([payload]);
  stream.commit([]);
  expect([textOf([await append(0)]), seen]).toEqual(["untrue", ["none"]]);
  stream.commit([(await append(0)).payload]);
  await poll(() => seen).toEqual(["none", "lane-set"]);
});

test("whoever is present or arrives is asked for history that has expired", async () => {
  stream.commit([written("gone")]);
  stream.expire();
  const { provider, errors } = await open();
  stream.connect(b.client);
  await poll(() => stream.presence.some(([kind]) => kind === REQUEST)).toBe(true);
  expect([provider.synced, errors]).toEqual([false, ["client/history-missing"]]);
  const greeting = stream.presence.find(([kind]) => kind !== REQUEST)!;
  stream.paint(1n, greeting, AWARENESS);
  await poll(() => stream.presence.filter(([kind]) => kind === REQUEST).length).toBe(2);
});

test("a member who asks is sent what it lacks", async () => {
  const theirs = new Y.Doc();
  stream.commit([written("known", theirs), written("lacking")]);
  await synced();
  stream.paint(1n, encode(REQUEST, [parseInt(LANE.slice(0, 8), 16), 7, 0], Y.encodeSnapshot(Y.snapshot(theirs))), AWARENESS);
  expect([textOf([await append(0)]), stream.presence.some(([kind]) => kind === ANSWERED)]).toEqual(["lacking", true]);
});

test("the status is that of the connection", async () => {
  const { provider } = await open();
  const seen: string[] = [];
  provider.on("status", (event) => seen.push(event.status));
  stream.connect(b.client);
  await poll(() => [seen, provider.wsconnected]).toEqual([["connected"], true]);
  provider.disconnect();
  expect(seen).toEqual(["connected", "disconnected"]);
});

test("a large update goes in parts, whatever comes between and twice", () => {
  const update = new Uint8Array(120_003).map((_, index) => index);
  const parts = split(update);
  expect(parts).toHaveLength(3);
  const joiner = new Joiner();
  const joined = [parts[0]!, parts[0]!, encode(UPDATE, [], Uint8Array.of(9)), parts[1]!, parts[2]!, parts[2]!].map((part) => joiner.take(part));
  expect(joined.map((one) => one?.length ?? 0)).toEqual([0, 0, 1, 0, update.length, 0]);
  expect(Buffer.compare(joined[4]!, update)).toBe(0);
});

async function bundleOwnCode() {
  const isOwn = (id: string) => /\/yjs(\.ts|\/)|cbqs\/store\/|authors\/|documents\/(?!database|rescued|table)/.test(id);
  const external = (id: string, importer: string | undefined) => importer !== undefined && !isOwn(id) && !id.startsWith("./");
  const bundle = await rolldown({ input: fileURLToPath(new URL("../src/yjs.ts", import.meta.url)), external, logLevel: "silent" });
  return (await bundle.generate({ format: "esm", minify: true, codeSplitting: false })).output[0];
}

test("`remuda/yjs` imports only the client and Yjs", async () => {
  expect((await bundleOwnCode()).imports.filter((id) => !/^(access|cbqs|common|documents|keys|runtime)\//.test(id)).sort()).toEqual(["y-protocols/awareness", "yjs"]);
});
