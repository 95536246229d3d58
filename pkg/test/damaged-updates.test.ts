/**
 * Readers make the same document of a history with a damaged update. `REMUDA_HISTORIES` sets how many are tried.
 * A long run also meets items with contradictory neighbours, which Yjs places by the order of arrival.
 */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { type Entry, encode, UPDATE } from "../src/documents/message.js";
import { Replica } from "../src/yjs/replica.js";
import { applyAll } from "../src/yjs/updates.js";

const HISTORIES = Number(process.env.REMUDA_HISTORIES ?? 45);
/** Histories in which readers once differed by waiting content that was overtaken. */
const REGRESSIONS = [215, 1474];
const seeds = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

type Random = (below: number) => number;
type Record = [author: string | null, update: Uint8Array];

function randomOf(seed: number): Random {
  let state = Math.imul(seed, 0x9e3779b1);
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

function change(doc: Y.Doc, undo: Y.UndoManager, random: Random): void {
  const list = doc.getArray<Y.Text>("list");
  const text = list.length > 0 && random(2) ? list.get(random(list.length)) : doc.getText();
  const at = random(text.length + 1);
  const changes = [
    () => text.insert(at, "abcdef".slice(random(6))),
    () => text.insert(at, "uvwxyz".slice(random(6))),
    () => text.delete(at, Math.min(1 + random(4), text.length - at)),
    () => text.format(at, Math.min(3, text.length - at), { bold: true }),
    () => doc.getMap("map").set("ab"[random(2)], random(2) ? { n: random(9) } : new Y.Text("in")),
    () => list.insert(random(list.length + 1), [new Y.Text("nested")]),
    () => list.length > 0 && list.delete(random(list.length)),
    () => (random(3) ? undo.undo() : undo.redo()),
  ];
  changes[random(changes.length)]();
}

/** The records of three writers, who see each other's edits late. */
function honestHistory(random: Random): Record[] {
  const records: Record[] = [];
  const writers = [1, 2, 3].map((clientID) => {
    const doc = Object.assign(new Y.Doc(), { clientID });
    doc.on("update", (update, origin) => origin === "remote" || records.push([`user${clientID}`, update]));
    const undo = new Y.UndoManager([doc.getText(), doc.getArray("list"), doc.getMap("map")], { captureTimeout: 0 });
    return { doc, undo };
  });
  while (records.length < 24) {
    const { doc, undo } = writers[random(3)];
    if (random(3)) for (const [, update] of [...records]) Y.applyUpdate(doc, update, "remote");
    change(doc, undo, random);
  }
  return records;
}

/** A damaged copy of one record replaces it, precedes it, or arrives at any other time. */
function damage(records: Record[], random: Random): Record[] {
  const index = random(records.length);
  const bytes = records[index][1].slice();
  for (let count = 1 + random(2); count > 0; count--) bytes[random(bytes.length)] ^= 1 << random(random(4) ? 3 : 8);
  const how = random(3);
  const record: Record = [random(3) ? "mallory" : null, bytes];
  return records.toSpliced(how < 2 ? index : random(records.length), Number(how === 0), record);
}

/** The visible content of a type, whatever its class. Yjs removes formats without text at times of its own. */
function contentOf(type: Y.AbstractType<unknown>): string {
  const elementsOf = ({ content }: Y.Item): string[] =>
    content instanceof Y.ContentType
      ? [contentOf(content.type)]
      : content.getContent().map((it) => (it instanceof Y.Doc ? it.guid : String(it?.n ?? it)));
  const parts: string[] = [];
  let mark = "";
  for (let item = type._start; item; item = item.right) {
    if (item.deleted) continue;
    if (item.content instanceof Y.ContentFormat && item.content.key === "bold") mark = item.content.value ? "*" : "";
    parts.push(...elementsOf(item).map((element) => element + mark));
  }
  const entries = [...type._map].flatMap(([key, item]) => (item.deleted ? [] : `${key}:${elementsOf(item).at(-1)}`));
  return `(${[...parts, ...entries.sort()]})`;
}

function shown(doc: Y.Doc): string {
  const roots = [...doc.share].map(([name, type]) => [name, contentOf(type)]);
  return `${roots.filter(([, content]) => content !== "()").sort()}`;
}

/** What each kind of reader shows. */
function readersOf(records: Record[], hasAuthors: boolean, random: Random): { [reader: string]: string } {
  const entries = records.map(([author, update]): Entry => {
    const signed = hasAuthors && { author, authorship: author ? ("verified" as const) : ("relayed" as const) };
    return [encode(UPDATE, [], update), 1, { ...signed }];
  });
  const [live, view, late, newcomer, keeper] = [
    new Replica(),
    new Y.Doc(),
    new Replica(),
    new Replica(),
    new Replica(false),
  ];
  const snapshotAt = random(entries.length);
  for (const [index, entry] of entries.entries()) {
    applyAll(view, live.add([entry]).updates);
    keeper.add([entry]);
    if (index === snapshotAt) late.hydrate(live.encode(), { place: "" });
    if (index > snapshotAt) late.add([entry]);
  }
  newcomer.add(entries);
  const [last, reloaded] = [new Replica(), new Replica()];
  last.hydrate(live.encode(), { place: "" });
  reloaded.restore(live.rows);
  const replicas = Object.entries({ live, late, newcomer, keeper, last, reloaded });
  return { view: shown(view), ...Object.fromEntries(replicas.map(([name, { doc }]) => [name, shown(doc)])) };
}

test("readers show an honest history as Yjs does", { timeout: 600_000 }, () => {
  for (const seed of seeds(HISTORIES / 3)) {
    const [random, plain] = [randomOf(seed), new Y.Doc()];
    const records = honestHistory(random);
    for (const [, update] of records) Y.applyUpdate(plain, update);
    expect(readersOf(records, true, random).live, `seed ${seed}`).toBe(shown(plain));
  }
});

test("readers agree after a damaged update", { timeout: 600_000 }, () => {
  const differing = [...REGRESSIONS, ...seeds(HISTORIES)].flatMap((seed) => {
    const random = randomOf(seed);
    const readers = readersOf(damage(honestHistory(random), random), seed % 2 === 0, random);
    const others = Object.keys(readers).filter((name) => readers[name] !== readers.live);
    return others.length > 0 ? `${seed}: ${others}` : [];
  });
  expect(differing).toEqual([]);
});
