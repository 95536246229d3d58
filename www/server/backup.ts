/** `--export`: saves the whole wiki as a zip. The build bundles this module with the page's Markdown writer. */
import { rename, writeFile } from "node:fs/promises";
import type { StreamAdmin } from "remuda/admin";
import type { RemudaProvider } from "remuda/yjs";
import { Catalog } from "../wiki/catalog.js";
import { FileIndex, MissingFile } from "../wiki/files/file-index.js";
import { Library } from "../wiki/library.js";
import { TREE, treeName } from "../wiki/names.js";
import { catchUp } from "../wiki/transfer/catch-up.js";
import { exportWiki } from "../wiki/transfer/export.js";
import { findTree } from "./trees.js";

const PATIENCE_MS = 60_000;

export interface Backup {
  pages: number;
  /** The files that members have added to a page, but not uploaded yet. */
  waiting: string[];
}

/** Throws, and leaves `file` as it was, unless every page and every uploaded file was read in full. */
export async function backUp(stream: StreamAdmin, title: string, file: string): Promise<Backup> {
  const remuda = await stream.connect();
  const library = new Library(Promise.resolve(remuda), new Map());
  const requireSynced = async (providers: RemudaProvider[]): Promise<void> => {
    const behind = await catchUp(providers, PATIENCE_MS);
    if (behind.length === 0) return;
    const cause = behind[0]?.error?.message ?? "the provider did not send them";
    throw new Error(`Nothing was exported, because ${behind.length} documents could not be read: ${cause}`);
  };
  try {
    const tree = library.open(TREE, treeName((await findTree(remuda)).generation));
    await requireSynced([tree]);
    // A page that is added from now on would be exported without its text.
    tree.disconnect();
    const catalog = new Catalog(tree.doc);
    await requireSynced(
      catalog.all.map(({ lane, room }) => library.open(lane, room ?? { document: lane, awareness: lane })),
    );
    const index = new FileIndex(tree.doc);
    const files = { read: (id: string) => index.download(remuda, id, { cache: false }) };
    const { zip, missing } = await exportWiki({ catalog, files, read: (lane) => library.peek(lane) }, title);
    const failed = missing.filter(({ error }) => !(error instanceof MissingFile));
    const target = failed.length > 0 ? `${file}.incomplete` : file;
    await writeFile(`${file}.partial`, new Uint8Array(await zip.arrayBuffer()), { mode: 0o600, flush: true });
    await rename(`${file}.partial`, target);
    const waiting = missing.filter(({ error }) => error instanceof MissingFile && !error.isErased);
    if (failed.length === 0) return { pages: catalog.size, waiting: waiting.map(({ label }) => label) };
    const causes = failed.map(({ label, error }) => `\n  ${label}: ${error.message}`).join("");
    throw new Error(`${file} was not written, because files could not be read. The rest is in ${target}.${causes}`);
  } finally {
    library.close();
    await remuda.close();
  }
}
