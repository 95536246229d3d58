/** A document that was written with `gc: false` keeps its deleted content, whoever publishes it. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { pack, unpack } from "../src/documents/content.js";
import { decode } from "../src/documents/message.js";
import { readMarks } from "../src/documents/proof-mark.js";
import { RowStore } from "../src/documents/row-store.js";
import { Hub } from "../src/yjs/hub.js";
import { MergedHistory } from "../src/yjs/merged-history.js";
import { updateEntry } from "../src/yjs/replica.js";
import { LANE } from "./fakes.js";
import { append, b, newBrowser, poll, stream, synced, written } from "./yjs-harness.js";

/** Commits a text and its deletion. Returns the version between the two. */
async function writeAndDelete(gc: boolean): Promise<Y.Snapshot> {
  const { text, provider } = await synced(new Y.Doc({ gc }));
  text.insert(0, "kept, deleted");
  const version = Y.snapshot(provider.doc);
  (await append(0)).accept();
  text.delete(4, 9);
  stream.commit([(await append(0)).payload, (await append(1)).payload], false);
  await b.close();
  newBrowser();
  return version;
}

function textAt(version: Y.Snapshot, content = stream.snapshot?.content as Uint8Array): string {
  const doc = new Y.Doc({ gc: false });
  const updates = unpack(content).filter((entry) => readMarks([entry]).unproven === null);
  for (const [payload] of updates) Y.applyUpdate(doc, decode(payload)?.bytes as Uint8Array);
  return Y.createDocFromSnapshot(doc, version).getText().toJSON();
}

/** Publishes as a keeper does, and as a member does after a key rotation. */
async function publishInBackground(): Promise<void> {
  const hub = Hub.of(await b.open());
  stream.connect(b.client);
  await poll(() => hub.isOpen).toBe(true);
  expect(await hub.complete(LANE, RowStore.inMemory())).toBeNull();
}

test.each([
  [false, "kept, deleted"],
  [true, "kept"],
])("a background publisher follows the author's gc: %s", async (gc, expected) => {
  const version = await writeAndDelete(gc);
  await publishInBackground();
  expect(textAt(version)).toBe(expected);
  stream.generation = 1n;
  await publishInBackground();
  expect([stream.snapshot?.generation, textAt(version)]).toEqual([1n, expected]);
});

test("a member with a default Y.Doc keeps the history, and sees no trace of the mark", async () => {
  const version = await writeAndDelete(false);
  const { provider } = await synced();
  await provider.whenArchived();
  expect([textAt(version), provider.doc.gc, provider.doc.toJSON()]).toEqual(["kept, deleted", false, { "": "kept" }]);
});

test("the owner's restore keeps the history", async () => {
  const version = await writeAndDelete(false);
  const history = new MergedHistory(stream.batches);
  history.finish(new MergedHistory([]).whole);
  expect(textAt(version, history.whole.encode())).toBe("kept, deleted");
});

test("a snapshot of an earlier release keeps its deleted content when it is encrypted again", async () => {
  const doc = new Y.Doc({ gc: false });
  stream.commit([written("kept, deleted", doc)]);
  const version = Y.snapshot(doc);
  doc.getText().delete(4, 9);
  const content = pack([updateEntry(Y.encodeStateAsUpdate(doc))]);
  stream.snapshot = { end: stream.batches[0]?.end as never, generation: 0n, content };
  stream.generation = 1n;
  await publishInBackground();
  expect([stream.snapshot.generation, textAt(version)]).toEqual([1n, "kept, deleted"]);
});
