/** Redacted updates give the same document as Yjs gets from the originals, and have nothing else of its history. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { Redaction } from "../src/documents/redaction.js";
import { isWellFormed, MARK_CLIENT } from "../src/documents/update-rules.js";

function redact(updates: Uint8Array[]): Uint8Array[] {
  const redaction = new Redaction(updates);
  return updates.map((update) => redaction.apply(update));
}

function contentOf(updates: Uint8Array[]): string {
  const doc = new Y.Doc();
  for (const update of updates) Y.applyUpdate(doc, update);
  const pending = doc.store.pendingStructs;
  return JSON.stringify(
    [doc.getText("text").toDelta(), doc.getArray("list"), doc.getMap("map").toJSON(), pending],
    (_, value) => (value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort()) : value),
  );
}

const textOf = (updates: Uint8Array[]) => Buffer.concat(updates).toString();
/** Each value of a history is another single character. */
const wordsIn = (text: string) => new Set(text.match(/[\u4e00-\u5fff]/g));

function history(seed: number): { updates: Uint8Array[]; docs: Y.Doc[] } {
  let state = seed;
  const below = (count: number) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % count;
  };
  let words = 0;
  const word = () => String.fromCharCode(0x4e00 + words++);
  const updates: Uint8Array[] = [];
  const docs = [1, 200, 2 ** 32 - 1].map((clientID) => Object.assign(new Y.Doc({ gc: false }), { clientID }));
  for (const doc of docs) doc.on("update", (update, origin) => origin || updates.push(update));
  const remove = (type: Y.Text | Y.Array<unknown>) => {
    const at = below(type.length);
    if (type.length > 0) type.delete(at, 1 + below(Math.min(3, type.length - at)));
  };
  for (let step = 0; step < 80; step++) {
    const doc = docs[below(3)];
    const [text, list] = [doc.getText("text"), doc.getArray("list")];
    const nested = list.toArray().filter((item) => item instanceof Y.Map);
    const steps = [
      () => text.insert(below(text.length + 1), `${word()}😀${word()}\ufeff${word()}`),
      () => list.insert(below(list.length + 1), [word(), { key: [word()] }, word(), 7]),
      () => list.insert(below(list.length + 1), [new Y.Map([[word(), new Y.Text(word())]])]),
      () => nested[below(nested.length)]?.set(word(), new Y.Text(word())),
      () => doc.getMap("map").set(`${doc.clientID}`, word()),
      () => text.insertEmbed(below(text.length + 1), { image: word() }),
      () => remove(text),
      () => remove(list),
      () => Y.applyUpdate(doc, Y.encodeStateAsUpdate(docs[below(3)]), "remote"),
    ];
    steps[below(steps.length)]();
  }
  return { updates, docs };
}

const PACKINGS = {
  "single edits": ({ updates }) => updates,
  "edits in reverse": ({ updates }) => [...updates].reverse(),
  "merged edits with holes": ({ updates }) =>
    [0, 1].map((half) => Y.mergeUpdates(updates.filter((_, at) => at % 2 === half))),
  "overlapping states": ({ docs }) => docs.map((doc) => Y.encodeStateAsUpdate(doc)),
};

test.each(Object.keys(PACKINGS))("%s keep only the present content", (packing) => {
  for (let seed = 1; seed <= 20; seed++) {
    const updates = PACKINGS[packing](history(seed * 7_919));
    const redacted = redact(updates);
    const content = contentOf(updates);
    expect(contentOf(redacted), `seed ${seed}`).toBe(content);
    expect(wordsIn(textOf(redacted)), `seed ${seed}`).toEqual(wordsIn(content));
    expect(wordsIn(textOf(updates)).size).toBeGreaterThan(wordsIn(content).size);
    expect(redacted.every((update) => isWellFormed(Y, update))).toBe(true);
    expect(redact(redacted).every((update, at) => update === redacted[at])).toBe(true);
  }
});

function insertAndDelete(): Uint8Array[] {
  const doc = new Y.Doc();
  const updates: Uint8Array[] = [];
  doc.on("update", (update) => updates.push(update));
  doc.getText("text").insert(0, "one salary", { link: "https://old.example" });
  doc.getText("text").format(0, 10, { link: null });
  doc.getText("text").delete(3, 7);
  return updates;
}

test("a removed format goes too", () => {
  expect(textOf(redact(insertAndDelete()))).not.toMatch(/salary|old\.example/);
});

test("an update that cannot be read stays, and deletes nothing", () => {
  const [insertion, , deletion] = insertAndDelete();
  const updates = [insertion, Uint8Array.of(...deletion, 0), Uint8Array.of(1, 1, 200)];
  expect(redact(updates)).toEqual(updates);
});

test("a document with `gc: false` keeps its history", () => {
  const doc = Object.assign(new Y.Doc(), { clientID: MARK_CLIENT });
  doc.getText("mark").insert(0, "x");
  const updates = [...insertAndDelete(), Y.encodeStateAsUpdate(doc)];
  expect(redact(updates)).toEqual(updates);
});
