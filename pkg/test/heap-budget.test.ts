import { expect, test, vi } from "vitest";
import * as Y from "yjs";
import { Replica, updateEntry } from "../src/yjs/replica.js";
import { DOCUMENTS } from "./honest-documents.js";

vi.mock("../src/documents/capacity.js", () => ({ hasHeapLimit: () => true, fitsHeap: (bytes) => bytes <= 1_000_000 }));

/** One row takes about 10 kB of heap. */
function sheet(rows: number) {
  const doc = new Y.Doc();
  DOCUMENTS.sheet(Y, doc, rows);
  return [updateEntry(Y.encodeStateAsUpdate(doc))];
}

test("each copy of a document counts", () => {
  const codes = [1, 2].map((copies) => new Replica(true, copies).admit(sheet(70))?.code);
  expect(codes).toEqual([undefined, "client/document-too-large"]);
});

test("content that a replica has already does not add up", () => {
  const replica = new Replica();
  const entries = sheet(28);
  for (let round = 0; round < 5; round++) {
    expect(replica.admit(entries)).toBeNull();
    replica.add(entries);
  }
});

test("a server's concurrent calls share the heap", () => {
  const replicas = [new Replica(true, 1), new Replica(true, 1)];
  const [endFirst] = replicas.map(({ heap }) => heap.share());
  expect(replicas.map((it) => it.admit(sheet(70))?.code)).toEqual([undefined, "client/document-too-large"]);
  endFirst();
  expect(replicas[1].admit(sheet(70))?.code).toBe("client/document-too-large");
  const later = new Replica(true, 1);
  later.heap.share();
  expect(later.admit(sheet(70))).toBeNull();
});
