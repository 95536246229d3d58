import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import type { Item, RecordItem, SubscriptionStatus } from "../src/cbqs/types.js";
import { ANSWERED, Joiner, REQUEST, UPDATE, decode, encode, split } from "../src/yjs/message.js";
import { Peers } from "../src/yjs/peers.js";
import { RemudaProvider } from "../src/yjs.js";
import { Browser } from "./browser.js";
import { DURABLE, FAILED, LANE, PROVISIONAL, record, settle, status } from "./fakes.js";

const AWARENESS = "aa".repeat(32);
const KEY = `scoped-proofs:${LANE}`;
const ROOM = { document: LANE, awareness: AWARENESS };

async function open(browser: Browser, doc = new Y.Doc()) {
  const remuda = await browser.open();
  const provider = new RemudaProvider(remuda, ROOM, doc);
  await provider.whenLoaded;
  return { text: doc.getText(), provider };
}

/** What waits in the outbox, as the text that it makes. */
function queued({ origin }: Browser): string {
  const doc = new Y.Doc();
  for (const { payload } of origin.outbox) Y.applyUpdate(doc, decode(payload!)!.bytes);
  return doc.getText().toJSON();
}

function written(item: bigint, text: string): Item {
  const doc = new Y.Doc();
  doc.getText().insert(0, text);
  return { ...(record(item) as RecordItem), payload: encode(UPDATE, [], Y.encodeStateAsUpdate(doc)) };
}

function voided(item: bigint): Item {
  const places = { fromEpoch: 0n, toEpoch: 1n, lastDurableSequence: null, lastProvisionalSequence: null };
  return { kind: "transition", item, transition: "void", digest: "", lastDurableCheckpoint: "", ...places, assurance: "transition" };
}

let b: Browser;
beforeEach(() => void (b = new Browser()));
afterEach(() => b.close());

test("a halt of the client rejects what waits for it", async () => {
  const { text, provider } = await open(b);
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
    await expect.poll(() => queued(b), { timeout: 30_000 }).toBe("last words");
  });

  test("are merged while an append is on its way, and durable when all of them are", async () => {
    const { text, provider } = await open(b);
    text.insert(0, "a");
    await settle();
    b.advance(1n, { state: "sent" });
    await settle();
    for (const letter of "bcd") text.insert(text.length, letter);
    await settle();
    expect(b.origin.outbox).toHaveLength(1);
    let isDurable = false;
    void provider.whenDurable().then(() => (isDurable = true));
    b.advance(1n, PROVISIONAL);
    await settle();
    expect([b.origin.outbox.length, queued(b), provider.pendingDurable]).toEqual([2, "abcd", 2]);
    b.advance(1n, DURABLE);
    await settle();
    expect(isDurable).toBe(false);
    b.advance(2n, DURABLE);
    await settle();
    expect([isDurable, provider.pendingDurable]).toEqual([true, 0]);
  });

  test("offline take each other's place in the outbox, and are there after a reload", async () => {
    const { text } = await open(b);
    for (const letter of "abc") {
      text.insert(text.length, letter);
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
    expect([b.origin.outbox.length, queued(b)]).toEqual([1, "abc"]);
    await b.close();
    const again = await open(b);
    expect([again.text.toJSON(), again.provider.pendingDurable]).toEqual(["abc", 1]);
  });

  test("are appended again when they became no record, and kept when nobody takes them", async () => {
    const { text, provider } = await open(b);
    const errors: string[] = [];
    provider.on("connection-error", ({ code }) => errors.push(code));
    text.insert(0, "a");
    await settle();
    b.advance(1n, { state: "failed", failure: { ...FAILED.failure, code: "encryption/generation-stale" } });
    await settle();
    expect([queued(b), errors]).toEqual(["a", []]);
    b.advance(b.origin.outbox[0]!.entry, { state: "failed", failure: { ...FAILED.failure, code: "provider/verb-denied" } });
    await settle();
    expect([queued(b), errors, provider.pendingDurable]).toEqual(["a", ["provider/verb-denied"], 1]);
  });
});

describe("a document", () => {
  test("is what is stored, then what comes, with the durable part apart", async () => {
    b.origin.commit(KEY, [written(1n, "stored")]);
    const { text, provider } = await open(b);
    expect(text.toJSON()).toBe("stored");
    b.commit(KEY, written(2n, "more"));
    await settle();
    text.insert(0, "own ");
    expect(text.length).toBe("own storedmore".length);
    expect(provider.durableDoc.getText().length).toBe("storedmore".length);
  });

  test("that had something in it before is appended", async () => {
    const doc = new Y.Doc();
    doc.getText().insert(0, "before");
    await open(b, doc);
    await settle();
    expect(queued(b)).toBe("before");
  });

  test("leaves out what is no update, and says so", async () => {
    const { text, provider } = await open(b);
    const errors: string[] = [];
    provider.on("connection-error", ({ code }) => errors.push(code));
    b.commit(KEY, { ...(record(1n) as RecordItem), payload: Uint8Array.of(UPDATE, 200, 200) }, written(2n, "fine"));
    await settle();
    expect([text.toJSON(), errors]).toEqual(["fine", ["client/not-an-update"]]);
  });
});

/** The document is verified and stored up to here. */
function verified(brokerEpoch: bigint, sequence: bigint, lastItem: bigint): void {
  const boundary = { brokerEpoch, sequence, checkpoint: `${brokerEpoch}/${sequence}`, lastItem, revision: lastItem, anchor: "provider" } as const;
  const line = { key: KEY, lanes: [LANE], verification: "scoped-proofs", state: "live", boundary } as unknown as SubscriptionStatus;
  b.client.emit({ type: "status", status: status({ subscriptions: [line] }) });
}

/** Somebody else's words, as they come before any proof. Gives their payload. */
function painted(sequence: bigint, text: string): Uint8Array | null {
  const { item: _, assurance: __, checkpoint: ___, ...rest } = written(1n, text) as RecordItem;
  const key = `none:${LANE},${AWARENESS}`;
  b.client.emit({ type: "painted", key, record: { ...rest, kind: "painted-record", sequence, assurance: "none" } });
  return rest.payload;
}

test("what a void took from somebody who is gone is appended by one who still has it, and what came back is not", async () => {
  const { text, provider } = await open(b);
  const seen: string[] = [];
  provider.on("void", ({ transition }) => seen.push(transition));
  provider.on("assurance", (assurance) => seen.push(assurance));
  verified(0n, 0n, 0n);
  await settle();
  painted(1n, "lost");
  const payload = painted(2n, "back");
  await settle();
  b.commit(KEY, voided(1n), { ...(written(2n, "back") as RecordItem), payload });
  await vi.waitFor(() => expect(queued(b)).toBe("lost"), { timeout: 3_000 });
  expect([text.length, seen]).toEqual([8, ["none", "void"]]);
});

test("what was painted and is not in the verified history counts as unproven until it is", async () => {
  const { text, provider } = await open(b);
  const seen: string[] = [];
  provider.on("assurance", (assurance) => seen.push(assurance));
  verified(0n, 0n, 0n);
  await settle();
  const payload = painted(1n, "true");
  painted(2n, "untrue");
  await settle();
  b.commit(KEY, { ...(written(1n, "true") as RecordItem), payload });
  await settle();
  verified(0n, 2n, 1n);
  await settle();
  expect([text.length, seen]).toEqual([10, ["none"]]);
  await vi.waitFor(() => expect(queued(b)).toBe("untrue"), { timeout: 3_000 });
  b.commit(KEY, { ...(written(2n, "") as RecordItem), payload: b.origin.outbox[0]!.payload });
  await settle();
  verified(0n, 3n, 2n);
  await settle();
  expect(seen).toEqual(["none", "lane-set"]);
});

test("whoever is present is asked until there is an answer, and then no more", async () => {
  const doc = new Y.Doc();
  const awareness = new Awareness(doc);
  awareness.states.set(doc.clientID + 1, {});
  let asked = 0;
  const peers = new Peers({
    ...{ doc, awareness, room: 1, append: async () => undefined },
    wait: () => new Promise<void>((resolve) => setTimeout(resolve)),
    async say() {
      asked += 1;
      if (asked === 5) await peers.hear(decode(encode(ANSWERED, [1, doc.clientID]))!);
    },
  });
  await peers.ask();
  expect(asked, "it does not hold up whoever waits for it").toBe(3);
  await vi.waitFor(() => expect(asked).toBe(5));
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(asked).toBe(5);
  awareness.destroy();
});

test("what is missed while others are asked is asked for once they have answered", async () => {
  const { provider } = await open(b);
  provider.awareness.getStates().set(7, {});
  const asked = () => b.client.sent.map(({ payload }) => decode(payload)!).filter(({ kind }) => kind === REQUEST).length;
  const missed = (item: bigint) => b.commit(KEY, { kind: "gap", item, after: null, before: { brokerEpoch: 0n, sequence: item }, assurance: "none" });
  missed(1n);
  await vi.waitFor(() => expect(asked()).toBe(1));
  missed(2n);
  await settle();
  expect(asked()).toBe(1);
  const { item: _, assurance: __, checkpoint: ___, ...rest } = record(1n) as RecordItem;
  const payload = encode(ANSWERED, [parseInt(LANE.slice(0, 8), 16), provider.doc.clientID]);
  const answer = { ...rest, lane: AWARENESS, payload, kind: "painted-record" as const, sequence: 0n, assurance: "none" as const };
  b.client.emit({ type: "painted", key: `none:${LANE},${AWARENESS}`, record: answer });
  await vi.waitFor(() => expect(asked()).toBe(2), { timeout: 1_000 });
});

test("the status is that of the connection", async () => {
  const { provider } = await open(b);
  const seen: string[] = [];
  provider.on("status", (event) => seen.push(event.status));
  b.client.emit({ type: "status", status: status() });
  await settle();
  expect([seen, provider.wsconnected]).toEqual([["connected"], true]);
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

test("`remuda/yjs` is at most 6 KB beyond the client and Yjs", async () => {
  const isOwn = (id: string) => /\/yjs(\.ts|\/)/.test(id);
  const external = (id: string, importer: string | undefined) => importer !== undefined && !isOwn(id) && !id.startsWith("./");
  const bundle = await rolldown({ input: fileURLToPath(new URL("../src/yjs.ts", import.meta.url)), external, logLevel: "silent" });
  const { output } = await bundle.generate({ format: "esm", minify: true });
  expect(output[0].imports.sort()).toEqual(["common/abort.js", "common/error.js", "y-protocols/awareness", "yjs"]);
  expect(gzipSync(output[0].code, { level: 9 }).length).toBeLessThan(6_000);
});
