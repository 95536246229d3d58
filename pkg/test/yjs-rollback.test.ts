/** A document is not called saved while a restored provider lacks part of it. */
import { expect, test } from "vitest";
import * as Y from "yjs";
import { append, b, type Opened, open, poll, stream, synced, textOf, written } from "./yjs-harness.js";

async function rolledBack(): Promise<Opened> {
  const theirs = new Y.Doc();
  stream.commit([written("old ", theirs)]);
  stream.commit([written("lost", theirs)]);
  const opened = await synced();
  await opened.provider.whenArchived();
  stream.restore(1);
  await poll(() => opened.errors).toEqual(["client/stream-rolled-back"]);
  return opened;
}

test("lost content is pending until the stream has it again", async () => {
  const { provider, text } = await rolledBack();
  const { payload } = await append(0);
  expect(provider).toMatchObject({ synced: false, archived: false, pendingDurable: 1, assurance: "none" });
  expect([provider.historyError?.code, text.toJSON()]).toEqual(["client/stream-rolled-back", "old lost"]);
  stream.commit([payload]);
  await provider.whenArchived();
  expect(provider).toMatchObject({ synced: true, archived: true, pendingDurable: 0, historyError: null });
});

test("lost content outlives a reload, and is still not called synced", async () => {
  await (await rolledBack()).provider.whenStored();
  await b.close();
  stream.appends.length = 0;
  const { provider } = await open();
  stream.connect(b.client);
  expect([textOf([await append(0)]), provider.synced]).toEqual(["old lost", false]);
});

test("a member who cannot append may accept the loss, and keeps the content", async () => {
  const { provider, text } = await rolledBack();
  (await append(0)).refuse("provider/verb-denied");
  await expect(provider.whenDurable()).rejects.toMatchObject({ code: "provider/verb-denied" });
  provider.acceptGap();
  await poll(() => [provider.synced, provider.assurance, text.toJSON()]).toEqual([true, "none", "old lost"]);
});

test("a snapshot that the backup lacks is published again", async () => {
  stream.commit([written("kept")]);
  const { provider } = await synced();
  await provider.whenArchived();
  stream.restore(1);
  // A poll could fall into the middle of the next upload.
  await new Promise<void>((resolve) =>
    provider.on("sync-status", () => provider.epoch === 1n && provider.synced && resolve()),
  );
  expect(provider.archived).toBe(stream.snapshot !== null);
  await provider.whenArchived();
  expect(stream.snapshot).not.toBeNull();
});
