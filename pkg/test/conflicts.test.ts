import { expect, test } from "vitest";
import * as Y from "yjs";
import { encode, UPDATE } from "../src/documents/message.js";
import { findConflict } from "../src/yjs/conflicts.js";
import { Edits } from "../src/yjs/edits.js";
import { Replica } from "../src/yjs/replica.js";
import { applyAll, isUpdate } from "../src/yjs/updates.js";

const ALICE = 7;
type Change = (doc: Y.Doc) => unknown;

const by = (author, update) => [encode(UPDATE, [], update), 1, { author, authorship: author ? "verified" : "relayed" }];
const contentOf = (doc: Y.Doc) => [doc.getText().toDelta(), doc.getMap("map").toJSON()];

/** A document under Alice's id that starts from `base`, and the update of each change. */
function write(base: Uint8Array[], ...changes: Change[]): [Y.Doc, Uint8Array[]] {
  const [doc, updates] = [new Y.Doc(), []];
  applyAll(doc, base);
  doc.clientID = ALICE;
  doc.on("update", (update) => updates.push(update));
  for (const change of changes) doc.transact(() => change(doc));
  return [doc, [...updates]];
}

const append =
  (text: string): Change =>
  (doc) =>
    doc.getText().insert(doc.getText().length, text);
const EDITS: Change[] = [
  append(" I object 😀."),
  (doc) => doc.getText().delete(3, 3),
  (doc) => doc.getText().format(1, 5, { bold: true }),
  (doc) => doc.getMap("map").set("list", Y.Array.from([1, { deep: true }])),
];
const ATTACKS: Record<string, Change> = {
  "a longer text elsewhere": (doc) => doc.getText("unused").insert(0, "x".repeat(100)),
  "a shorter text elsewhere": (doc) => doc.getMap("unused").set("x", 1),
  "deleted text at the same place": (doc) => {
    const { length } = doc.getText();
    append("x".repeat(100))(doc);
    doc.getText().delete(length, 100);
  },
  "collected content": (doc) => {
    doc.getArray("unused").push([new Y.Text("x".repeat(100))]);
    doc.getArray("unused").delete(0);
  },
};

for (const [name, attack] of Object.entries(ATTACKS))
  test.each([
    ["a used id", "mallory", [append("One.")]],
    ["a used id, as a relay", null, [append("One.")]],
    ["an unused id", "mallory", []],
  ])(`edits survive ${name} under %s`, (_, author, earlier) => {
    const [, base] = write([], ...earlier);
    const [view, updates] = write(base, ...EDITS);
    const [, [taken]] = write(base, attack);
    const [replica, edits, expected] = [new Replica(), new Edits(), contentOf(view)];
    edits.client = ALICE;
    for (const update of updates) edits.add(update, "own");
    // The first edit had left before Alice saw the other content.
    const added = replica.add([...base.map((it) => by("alice", it)), by(author, taken), by("alice", updates[0])]);

    const moved = edits.reissue(replica, "alice", view, null);
    applyAll(view, [...added.updates, ...moved]);
    edits.confirm(replica, added.updates);
    expect([contentOf(view), edits.all.length]).toEqual([expected, EDITS.length]);
    view.once("update", (update) => edits.add(update, "own"));
    append("!")(view);
    replica.add(edits.all.map(({ row }) => by("alice", row.bytes)));
    expect(edits.reissue(replica, "alice", view, null)).toEqual([]);
    edits.confirm(replica);
    expect([contentOf(replica.doc), edits.all]).toEqual([contentOf(view), []]);
  });

test.each([
  ["another user has signed", "mallory", 1],
  ["is unsigned, and may be a relay", null, 0],
])("an edit against shorter deleted text that %s", (_, author, moves) => {
  const [view, [edit]] = write([], append("One."));
  const [, [taken]] = write([], (doc) => {
    append("xx")(doc);
    doc.getText().delete(0, 2);
  });
  const [replica, edits] = [new Replica(), new Edits()];
  edits.addTyped(edit, ALICE);
  replica.add([by(author, taken)]);
  edits.reissue(replica, "alice", view, null);
  expect(edits.all.map(({ row }) => row.client)).toEqual([ALICE + moves]);
});

test("a conflict starts at the first element that differs, and never within a character", () => {
  const conflict = (one: Change, other: Change) => findConflict(write([], one)[0], write([], other)[1][0])?.clock;
  const push =
    (...values): Change =>
    (doc) =>
      doc.getArray("list").push(values);
  expect([
    conflict(append("We pay 100"), append("We pay 900")),
    conflict(append("a😀"), append("a😁")),
    conflict(push(1, { a: 1 }), push(1, { a: 2 })),
    conflict(push(1, { a: 1 }), push(1, { a: 1 }, 3)),
  ]).toEqual([7, 1, 1, undefined]);
});

test("an edit does not conflict with itself after others have split, formatted or deleted it", () => {
  const [doc, updates] = write([], append("One."), ...EDITS);
  doc.clientID = 8;
  doc.getText().insert(doc.getText().toString().indexOf("😀") + 1, "splits the pair");
  doc.getMap("map").delete("list");
  const reloaded = new Y.Doc();
  applyAll(reloaded, [Y.encodeStateAsUpdate(doc)]);
  expect(updates.map((update) => findConflict(reloaded, update))).toEqual(updates.map(() => null));
});

test("an update that Yjs would apply halfway is not an update", () => {
  const clock = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x08];
  const updates = {
    sound: [1, 1, 7, 1, 0x84, 7, 0, 1, 97, 0],
    buildsOnItself: [1, 1, 7, 1, 0x84, 7, 1, 1, 97, 0],
    empty: [1, 1, 7, 1, 0x84, 7, 0, 0, 0],
    overflows: [1, 1, 7, 0, 0, ...clock, 0],
    deletesNothing: [0, 1, 7, 1, 0, 0],
  };
  expect(Object.keys(updates).filter((name) => isUpdate(Uint8Array.from(updates[name])))).toEqual(["sound"]);
});

test("a view stays whole if content that waited has joined its unsaved edits", () => {
  const [view, [first, second]] = write([], append("One."), append("Two."));
  const [, [, waiting]] = write([], append("One."), append("x".repeat(10)));
  const [replica, edits] = [new Replica(), new Edits()];
  const receive = (author: string | null, update: Uint8Array): void => {
    const { updates } = replica.add([by(author, update)]);
    applyAll(view, [...updates, ...edits.reissue(replica, "alice", view, null)]);
    edits.confirm(replica, updates);
  };
  edits.client = ALICE;
  for (const update of [first, second]) edits.add(update, "own");
  receive("mallory", waiting);
  receive("alice", first);
  view.once("update", (update) => edits.add(update, "own"));
  append("!")(view);
  for (const { row, source } of [...edits.all]) receive(source === "own" ? "alice" : null, row.bytes);
  expect([contentOf(replica.doc), edits.all]).toEqual([contentOf(view), []]);
  expect(view.getText().toString().replaceAll("x", "")).toBe("One.Two.!");
});
