/**
 * After a restore, a page that has moved can be back in its old space, and take a new title without an error.
 * The news of the move then erases that title. So this browser keeps the titles that it has sent for restored pages.
 */
import { lanesOf } from "remuda/yjs";
import type { Draft } from "../comments/drafts.js";
import { TREE } from "../names.js";
import type { Workspace } from "../workspace.js";
import type { Moved } from "./move-pages.js";

/** The key of a draft continues with the page, and with the tree's lane in the stream that has taken the title. */
const PREFIX = "sent-title ";

export class SentTitles {
  /** Whether each page is older than the stream. */
  readonly #isRestored = new Map<string, boolean>();
  #tree: string | undefined;

  constructor(private readonly workspace: Workspace) {}

  /** The draft's quote is the title before the change. */
  add(lane: string, draft: Draft): void {
    const { drafts } = this.workspace.membership;
    const [key = PREFIX + lane] = drafts.keys(PREFIX + lane);
    drafts.set(key, { text: draft.text, quote: (drafts.get(key) ?? draft).quote });
  }

  /** Passes on each title that the move of its page cannot have copied, and forgets those that need no more care. */
  async review(onMissed: (lane: string, draft: Draft) => void): Promise<void> {
    const { catalog, membership, remuda, tree } = this.workspace;
    const { drafts } = membership;
    for (const key of drafts.keys(PREFIX)) {
      const [lane = "", sentIn] = key.slice(PREFIX.length).split(" ");
      if (!catalog.page(lane)) continue;
      this.#tree ??= (await lanesOf(await remuda, TREE)).document;
      const isRestored = await this.#wasRestored(lane);
      const draft = drafts.get(key);
      if (!draft || !tree.synced || catalog.isMoving(lane)) continue;
      const isInPlace = catalog.page(lane)?.movedTo === null;
      const currentKey = `${PREFIX}${lane} ${this.#tree}`;
      if (isRestored && isInPlace && catalog.titleOf(lane)?.text === draft.text) {
        if (key === currentKey || tree.pendingDurable > 0) continue;
        drafts.set(currentKey, draft);
      }
      const copied: Moved | undefined = catalog.copied(lane);
      const movedIn = copied?.movedIn ?? copied?.tree;
      if (isRestored && !isInPlace && movedIn && movedIn !== this.#tree && movedIn !== sentIn) onMissed(lane, draft);
      drafts.set(key, null);
    }
  }

  async #wasRestored(page: string): Promise<boolean> {
    const { workspace } = this;
    const isRestored =
      this.#isRestored.get(page) ?? (await lanesOf(await workspace.remuda, workspace.roomOf(page))).document !== page;
    this.#isRestored.set(page, isRestored);
    return isRestored;
  }
}
