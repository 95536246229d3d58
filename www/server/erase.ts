/** Erases the text, titles and files of pages from a space's stream. Each step can be repeated after a failure. */
import type { StreamAdmin } from "remuda/admin";
import type { Page } from "../wiki/catalog.js";
import { filesOfPage } from "../wiki/sharing/page-files.js";
import { inWaves, type SpaceClient } from "../wiki/sharing/space-client.js";
import { renewTree, type TreeStore } from "./trees.js";

export interface OpenSpace {
  stream: StreamAdmin;
  client: SpaceClient;
}

export interface Erasure {
  pages: Page[];
  /** Ids in the space's index of files. */
  files: string[];
  /** Whether the files leave with moved pages. Nobody has then asked to delete them. */
  isMove?: boolean;
  /** Has the provider erase these document names and file hashes. */
  remove(stored: { documents: string[]; files: string[] }): Promise<unknown>;
}

/** Each page keeps an entry without a title. If there are pages, the tree is replaced, so open the space again afterwards. */
export async function erase({ stream, client }: OpenSpace, trees: TreeStore, erasure: Erasure): Promise<void> {
  const { pages, files, isMove = false, remove } = erasure;
  // A browser uploads its copy of a listed file that the provider lacks, so the index changes first.
  client.tree.doc.transact(() => {
    for (const { lane } of pages) client.catalog.erase(lane);
    for (const id of files) client.files.withdraw(id, isMove);
  });
  await client.saveTree();
  await remove({
    documents: pages.flatMap(({ room }) => room ?? []),
    files: files.flatMap((id) => client.files.withdrawnUploads(id)),
  });
  if (pages.length > 0) await renewTree(stream, client, trees);
}

/** Those of `files` that neither the text nor the history of any of `pages` has. Throws if a page cannot be read. */
export async function filesUnusedBy(client: SpaceClient, pages: Page[], files: string[]): Promise<string[]> {
  const unused = new Set(files);
  await inWaves(pages, async (page) => {
    if (unused.size === 0) return;
    const { doc } = await client.read(page);
    try {
      for (const { id } of filesOfPage(doc)) unused.delete(id);
    } finally {
      doc.destroy();
    }
  });
  return [...unused];
}
