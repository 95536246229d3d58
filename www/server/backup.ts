/** `--export`: saves the whole wiki as a zip. The build bundles this module with the page's Markdown writer. */
import { rename, writeFile } from "node:fs/promises";
import type { StreamAdmin } from "remuda/admin";
import type { RemudaProvider } from "remuda/yjs";
import { Catalog } from "../wiki/catalog.js";
import { Library } from "../wiki/library.js";
import { TREE } from "../wiki/names.js";
import { catchUp } from "../wiki/transfer/catch-up.js";
import { exportWiki } from "../wiki/transfer/export.js";

const PATIENCE_MS = 60_000;

/** Resolves to the number of pages. Throws, and leaves `file` as it was, unless every page was read in full. */
export async function backUp(stream: StreamAdmin, title: string, file: string): Promise<number> {
  const remuda = await stream.connect();
  const library = new Library(Promise.resolve(remuda), new Map());
  const requireSynced = async (providers: RemudaProvider[]): Promise<void> => {
    const behind = await catchUp(providers, PATIENCE_MS);
    if (behind.length === 0) return;
    const cause = behind[0]?.error?.message ?? "the provider did not send them";
    throw new Error(`Nothing was exported, because ${behind.length} documents could not be read: ${cause}`);
  };
  try {
    const tree = library.open(TREE, TREE);
    await requireSynced([tree]);
    // A page that is added from now on would be exported without its text.
    tree.disconnect();
    const catalog = new Catalog(tree.doc);
    await requireSynced(
      catalog.all.map(({ lane, room }) => library.open(lane, room ?? { document: lane, awareness: lane })),
    );
    const zip = await exportWiki({ catalog, read: (lane) => library.peek(lane) }, title);
    await writeFile(`${file}.partial`, new Uint8Array(await zip.arrayBuffer()), { mode: 0o600, flush: true });
    await rename(`${file}.partial`, file);
    return catalog.size;
  } finally {
    library.close();
    await remuda.close();
  }
}
