import { expect, test } from "vitest";
import * as Y from "yjs";
import { footprintOf } from "../src/yjs/footprint.js";
import { divide, MissingContent } from "../src/yjs/rewrite.js";

/** Makes an edit under a new client id, and returns its update. */
function edit(doc: Y.Doc, change: (doc: Y.Doc) => unknown): Uint8Array {
  let update: Uint8Array;
  doc.clientID += 1;
  doc.once("update", (bytes) => (update = bytes));
  doc.transact(() => change(doc));
  return update;
}

const insert = (at: number, text: string, name?: string) => (doc: Y.Doc) => doc.getText(name).insert(at, text);
const remove = (at: number, length: number) => (doc: Y.Doc) => doc.getText().delete(at, length);
const set = (key: string, value: unknown) => (doc: Y.Doc) => doc.getMap("map").set(key, value);

test.each([
  ["words after it", insert(1, "XX"), insert(3, "+"), ["a+b", "", { key: 0 }]],
  ["words inside it", insert(1, "XX"), insert(2, "+"), ["a+b", "", { key: 0 }]],
  ["words before it", insert(0, "XX"), insert(0, "+"), ["+ab", "", { key: 0 }]],
  ["words in a text that it began", insert(0, "XX", "new"), insert(1, "+", "new"), ["ab", "+", { key: 0 }]],
  ["a deletion across it", insert(1, "XX"), remove(0, 2), ["b", "", { key: 0 }]],
  ["words beside its deletion", remove(0, 1), insert(1, "+"), ["ab+", "", { key: 0 }]],
  ["a value over its value", set("key", "X"), set("key", 1), ["ab", "", { key: 1 }]],
  ["a value of a key that it began", set("new", "X"), set("new", 1), ["ab", "", { key: 0, new: 1 }]],
])("without the refused edit, a reader gets %s", (_, refusedEdit, ownEdit, expected) => {
  const view = new Y.Doc();
  const reader = new Y.Doc();
  for (const change of [insert(0, "ab"), set("key", 0)]) Y.applyUpdate(reader, edit(view, change));
  const refused = edit(view, refusedEdit);
  edit(view, ownEdit);
  const { part, rest } = divide(Y.encodeStateAsUpdate(view), footprintOf(refused), reader);
  const update = new MissingContent(part, reader).detach(rest);
  Y.applyUpdate(reader, update);
  expect([`${reader.getText()}`, `${reader.getText("new")}`, reader.getMap("map").toJSON()]).toEqual(expected);
  expect([reader.store.pendingStructs, reader.store.pendingDs]).toEqual([null, null]);
});

test("words inside a refused type hold back no later edit", () => {
  const view = new Y.Doc();
  const text = new Y.Text("XX");
  const refused = edit(view, set("text", text));
  const update = edit(view, (doc) => {
    text.insert(1, "+");
    doc.getText().insert(0, "later");
  });
  const reader = new Y.Doc();
  Y.applyUpdate(reader, new MissingContent(refused, reader).detach(update));
  expect([`${reader.getText()}`, reader.getMap("map").size]).toEqual(["later", 0]);
});
