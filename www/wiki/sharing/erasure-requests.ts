/** Tells the server when a space has more of a moved page than the server knows: after a restore, or after a late upload. */
import { lanesOf } from "remuda/yjs";
import { FileIndex } from "../files/file-index.js";
import { TREE } from "../names.js";
import type { Workspace } from "../workspace.js";

export class ErasureRequests {
  readonly #files: FileIndex;
  #tree: string | undefined;
  /** The pages and files of the last request. */
  #requested = new Set<string>();

  constructor(private readonly workspace: Workspace) {
    this.#files = new FileIndex(workspace.tree.doc);
  }

  async send(): Promise<void> {
    const { catalog, membership, remuda, space, tree } = this.workspace;
    if (catalog.departed.length === 0 || space.hasLeft || !tree.synced || tree.pendingDurable > 0) return;
    this.#tree ??= (await lanesOf(await remuda, TREE)).document;
    const left = catalog.departed.map(({ lane }) => lane).filter((lane) => !catalog.isMoving(lane));
    const pages = left.filter((lane) => catalog.copied(lane)?.tree !== this.#tree);
    const files = this.#files.storedDepartures.filter(({ lane }) => catalog.isErased(lane));
    // A lost file returns as a new upload.
    const uploads = files.map(({ id, lane }) => `${id} ${lane} ${this.#files.references.get(id)?.hash}`);
    const due = [...pages, ...uploads];
    if (due.some((it) => !this.#requested.has(it))) await membership.service.eraseOriginals(space.id);
    this.#requested = new Set(due);
  }
}
