/** Which records a move copies beside a snapshot. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { lackedBy } from "../src/admin/records/lacked-edits.js";
import { IdSet } from "../src/documents/id-set.js";
import { encode, split, UPDATE } from "../src/documents/message.js";
import { contains } from "../src/yjs/updates.js";

const recordOf = (update) => [encode(UPDATE, [], update), 1];
const partsOf = (update, id = 7) => split(update, Math.ceil(update.length / 3), id).map((payload) => [payload, 1]);

/** The updates of typing a text and deleting its end, and the resulting state. */
function typeAndDelete() {
  const doc = new Y.Doc();
  const updates = [];
  doc.on("update", (update) => updates.push(update));
  doc.getText().insert(0, "kept, the salary");
  doc.getText().delete(4, 12);
  return { doc, typed: updates[0], deleted: updates[1], state: Y.encodeStateAsUpdate(doc), updates };
}

test("the edits that a snapshot has are left out", () => {
  const { typed, deleted, state } = typeAndDelete();
  expect(lackedBy([recordOf(state)], [recordOf(typed), recordOf(deleted)])).toEqual([]);
  expect(lackedBy([recordOf(state)], partsOf(typed))).toEqual([]);
});

test("an insertion or a deletion that it lacks is copied", () => {
  const { doc, typed, state, updates } = typeAndDelete();
  doc.getText().insert(0, "more ");
  doc.getText().delete(5, 1);
  const lacked = updates.slice(2).map(recordOf);
  expect(lackedBy([recordOf(state)], [recordOf(typed), ...lacked])).toEqual(lacked);
});

test("the parts of a lacked edit are copied, also if the snapshot has the first", () => {
  const snapshot = [recordOf(typeAndDelete().state)];
  const [first, second, third] = partsOf(typeAndDelete().typed);
  expect(lackedBy(snapshot, [first, second, third])).toEqual([first, second, third]);
  expect(lackedBy([...snapshot, first], [second, third])).toEqual([second, third]);
});

test("the parts of an attempt that its writer gave up are left out", () => {
  const { typed, state } = typeAndDelete();
  expect(lackedBy([recordOf(state)], [...partsOf(typed, 1).slice(0, 2), ...partsOf(typed, 2)])).toEqual([]);
});

test("a record that cannot be compared is copied", () => {
  const { typed, state } = typeAndDelete();
  const records = [recordOf(typed.subarray(0, -1)), [Uint8Array.of(200, 1), 1]];
  expect(lackedBy([recordOf(state)], records)).toEqual(records);
});

test("an id set agrees with Yjs about every edit and state of a session", () => {
  const docs = [new Y.Doc(), new Y.Doc(), new Y.Doc()];
  const updates = [];
  const states = [];
  for (let step = 0; step < 90; step++) {
    const doc = docs[step % 3];
    const text = doc.getText();
    doc.once("update", (update) => updates.push(update));
    if (step % 4 === 3) text.delete((step * 7) % (text.length - 2), 2);
    else if (step % 5 === 4) doc.getMap("cells").set("cell", Y.Array.from([step, { step }]));
    else text.insert((step * 11) % (text.length + 1), "a😀é");
    if (step % 7 === 0) Y.applyUpdate(doc, Y.encodeStateAsUpdate(docs[(step + 1) % 3]));
    states.push(Y.encodeStateAsUpdate(doc));
  }
  for (const state of states) {
    const doc = new Y.Doc();
    Y.applyUpdate(doc, state);
    const ids = new IdSet([state]);
    expect(updates.map((update) => ids.covers(update))).toEqual(updates.map((update) => contains(doc, update)));
  }
  const unmerged = new IdSet([...updates].reverse());
  expect(unmerged.covers(Y.mergeUpdates(updates))).toBe(true);
});
