import { expect, test, vi } from "vitest";
import * as Y from "yjs";
import { pack } from "../src/documents/content.js";
import { firstUpdates } from "../src/yjs/first-text.js";
import { Replica, updateEntry } from "../src/yjs/replica.js";

/** The update of each word, typed in turn under one Yjs id. */
function typed(...words: string[]): Uint8Array[] {
  const doc = new Y.Doc();
  doc.clientID = 7;
  const updates: Uint8Array[] = [];
  doc.on("update", (update) => updates.push(update));
  for (const word of words) doc.getText().insert(doc.getText().length, word);
  return updates;
}

function firstText(snapshot: Uint8Array, records: Uint8Array[]): string {
  const content = { lane: "", snapshot: pack([updateEntry(snapshot)]), records: records.map(updateEntry) };
  const view = new Y.Doc();
  for (const update of firstUpdates(content, true, view)) Y.applyUpdate(view, update);
  return view.getText().toJSON();
}

const [one, two, three] = typed("one ", "two ", "three");

test("records that continue a snapshot need no second document", () => {
  const built = vi.spyOn(Replica.prototype, "doc", "get");
  expect(firstText(one, [two, three])).toBe("one two three");
  expect(built).not.toHaveBeenCalled();
  built.mockRestore();
});

test("a repeated record shows", () => {
  expect(firstText(one, [two, two, three])).toBe("one two three");
});

test("a record with other content under a used id leaves the document to the client", () => {
  const [otherOne] = typed("six and more");
  const [, otherTwo] = typed("one ", "ten and more");
  expect(firstText(one, [otherOne])).toBe("");
  expect(firstText(one, [two, otherTwo])).toBe("");
});
