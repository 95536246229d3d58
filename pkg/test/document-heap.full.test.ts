/** The meter's count of heap bytes, against the heap that Yjs really takes. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import * as Y from "yjs";
import { costOf } from "../src/documents/cost.js";
import { encodeState } from "../src/yjs/updates.js";
import { DOCUMENTS } from "./honest-documents.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc");
const COUNTS = { sheet: 2_000, "sheet of top-level rows": 2_000, whiteboard: 40 };

function heapUsed(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

function updateOf(name: string): Uint8Array {
  const doc = Object.assign(new Y.Doc(), { clientID: 4e9 });
  doc.transact(() => DOCUMENTS[name](Y, doc, COUNTS[name] ?? 30_000));
  return encodeState(doc);
}

/** The heap is largest before the transaction has ended. */
function peakBytes(update: Uint8Array): number {
  const before = heapUsed();
  const doc = new Y.Doc();
  return doc.transact(() => {
    Y.applyUpdate(doc, update);
    return heapUsed() - before;
  });
}

test.each(Object.keys(DOCUMENTS))("the count for %s follows its real heap", { timeout: 120_000 }, (name) => {
  const update = updateOf(name);
  const ratio = costOf(update).heapBytes / peakBytes(update);
  expect(ratio).toBeGreaterThan(0.85);
  expect(ratio).toBeLessThan(1.35);
});
