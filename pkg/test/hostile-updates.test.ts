import { expect, test } from "vitest";
import * as Y from "yjs";
import { type Claim, tableEntry } from "../src/documents/author-table.js";
import { pack } from "../src/documents/content.js";
import { costOf, costOfContent } from "../src/documents/cost.js";
import type { Cost } from "../src/documents/meter.js";
import { unpack } from "../src/pack/format.js";
import { Attribution } from "../src/yjs/attribution.js";
import { encodeState, isUpdate } from "../src/yjs/updates.js";
import { DOCUMENTS } from "./honest-documents.js";
import { announcing, entryOf, SNAPSHOTS, UPDATES } from "./hostile-updates.js";

const isWithin = ({ verdict }: Cost): boolean => verdict === "within-limits";

function apply(update: Uint8Array): Y.Doc {
  const doc = new Y.Doc();
  Y.applyUpdate(doc, update);
  return doc;
}

function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

test.each([
  ["empty entries", 100_000],
  ["rival insertions", 200_000],
  ["waiting clients", 10_000],
  ["nested values", 1_000],
  ["nested JSON", 1_000],
])("a snapshot may have %s up to %i", (name, limit) => {
  expect([limit, limit + 1].map((count) => isWithin(costOfContent(SNAPSHOTS[name](count))))).toEqual([true, false]);
});

test.each([
  [100, 2_000_000],
  [20_000_000, 5_000_000],
  [80_000_000, 16_000_000],
])("an update of %i bytes may have %i objects", (bytes, limit) => {
  const isAccepted = (share: number): boolean => isWithin(costOf(announcing(share * limit, bytes)));
  expect([0.97, 1.01].map(isAccepted)).toEqual([true, false]);
});

test.each([
  ["sheet", 13_000],
  ["sheet of top-level rows", 13_000],
  ["whiteboard", 200],
  ["top-level texts", 100_000],
])("a %s of %i is within the limits", { timeout: 600_000 }, (name, count) => {
  const doc = new Y.Doc();
  doc.transact(() => DOCUMENTS[name](Y, doc, count));
  expect(costOf(encodeState(doc)).verdict).toBe("within-limits");
});

test("a document with many top-level types is encoded as by Yjs, and stays usable", () => {
  const doc = new Y.Doc();
  DOCUMENTS["top-level texts"](Y, doc, 100);
  const earlier = Y.encodeStateVector(doc);
  DOCUMENTS["sheet of top-level rows"](Y, doc, 100);
  for (const known of [undefined, earlier]) expect(encodeState(doc, known)).toEqual(Y.encodeStateAsUpdate(doc, known));
  doc.getText("key 7").delete(0, 5);
  expect(`${doc.getText("key 7")}`).toBe("7");
});

test("the state of 20,000 visits may hold an update that builds on a lost one", () => {
  const update = Y.mergeUpdates([UPDATES.gaps(2), encodeState(apply(UPDATES.clients(20_000)))]);
  expect(costOf(update).verdict).toBe("within-limits");
});

test.each([
  ["nested values", 1_001, "excessive"],
  ["nested values", 10_001, "malformed"],
  ["nested JSON", 10_001, "malformed"],
  ["repeated deletions", 20, "malformed"],
])("%s of %i are %s", (name, count, verdict) => {
  expect(costOf(UPDATES[name](count)).verdict).toBe(verdict);
});

test("a snapshot may name the authors of 100,000 visits", () => {
  const claims = Array.from({ length: 100_000 }, (_, at): Claim => [1e9 + at, 0, 9, "u".repeat(36), true]);
  expect(costOfContent(pack([tableEntry({ vouchers: [], claims })])).verdict).toBe("within-limits");
});

test("the cost of a damaged update covers the structs and deletions that Yjs decodes", () => {
  const random = randomOf(1);
  for (const [name, shape] of Object.entries(UPDATES).filter(([it]) => it !== "repeated deletions")) {
    expect(isUpdate(shape(9)), name).toBe(true);
    for (let round = 0; round < 200; round++) {
      const update = shape(1 + random(40));
      update[random(update.length)] ^= 1 << random(8);
      if (!isUpdate(update)) continue;
      const { structs, ds } = Y.decodeUpdate(update);
      const objects = structs.length + [...ds.clients.values()].flat().length;
      expect(costOf(update).heapBytes, name).toBeGreaterThanOrEqual(48 * objects);
    }
  }
});

test("a long honest history with every kind of content is far below the limits", () => {
  const [doc, random, updates] = [new Y.Doc(), randomOf(2), [] as Uint8Array[]];
  const [text, map] = [doc.getText("text"), doc.getMap("map")];
  const edits = [
    () => text.insert(0, "é😀x", { bold: '"[' }),
    () => text.insertEmbed(0, { image: [1] }),
    () => text.delete(0, Math.min(1, text.length)),
    () => map.set("values", [1, -300, 0.5, 0.1, 2n, "x", null, undefined, true, { bytes: Uint8Array.of(1) }]),
    () => map.set("other", [new Y.XmlElement("p"), new Y.XmlHook("h"), new Y.Doc(), Uint8Array.of(1)][random(4)]),
  ];
  doc.on("update", (update) => updates.push(update));
  while (updates.length < 4_000) edits[random(edits.length)]();
  // A misread clock would make every later update seem to wait, and exceed the limit.
  expect(costOfContent(pack(updates.map(entryOf))).verdict).toBe("within-limits");
});

test("overlapping claims give each clock its only signer, or else its only voucher", () => {
  const random = randomOf(3);
  for (let round = 0; round < 300; round++) {
    const claim = (): Claim => [1, random(12), random(12), ["ada", "eve", null][random(3)], random(2) > 0];
    const [attribution, claims] = [new Attribution(), Array.from({ length: 6 }, claim)];
    attribution.merge({ vouchers: [], claims });
    for (let clock = 0; clock < 12; clock++) {
      const sole = (isVouched: boolean): string | null => {
        const found = claims.filter((it) => it[1] <= clock && clock < it[2] && it[4] === isVouched);
        return new Set(found.map((it) => it[3])).size === 1 ? found[0][3] : null;
      };
      expect(attribution.authorOf(1, clock)?.user ?? null).toBe(sole(false) ?? sole(true));
    }
  }
});

test("the largest packed record gives one view for every four bytes, and copies nothing", () => {
  const record = new Uint8Array((256 << 10) - 1);
  record.set([0xa7, 0x50, 1]);
  const parts = unpack(record);
  expect([parts.length, parts.every(({ buffer }) => buffer === record.buffer)]).toEqual([65_535, true]);
  expect(() => unpack(record.fill(255, 3, 7))).toThrow("cut short");
});
