/** Counts the unread threads of a space's pages. The index answers for the pages that are not open. */
import type { Workspace } from "../workspace.js";
import { commentsOf, threadsToRead } from "./threads.js";

/** Emits `change` when a count may have changed. */
export class UnreadThreads extends EventTarget {
  /** The pages whose comments this tab has loaded. It is newer than the index. */
  readonly #loaded = new Map<string, string[][]>();

  constructor(private readonly workspace: Workspace) {
    super();
    const { library, membership, tree, index, closed } = workspace;
    const changed = (): void => void this.dispatchEvent(new Event("change"));
    library.follow((lane, { doc }) => {
      if (doc === tree.doc) return;
      const note = (): void => {
        this.#loaded.set(lane, threadsToRead(doc, membership.me));
        changed();
      };
      commentsOf(doc).observeDeep(note);
      if (commentsOf(doc).length > 0) note();
    });
    membership.readComments.addEventListener("change", changed, { signal: closed });
    void index.whenLoaded.then(changed);
  }

  count(lane: string): number {
    const { index, membership } = this.workspace;
    const threads = this.#loaded.get(lane) ?? index.summaries.get(lane)?.threads ?? [];
    return threads.filter((ids) => ids.some((id) => !membership.readComments.has(id))).length;
  }
}
