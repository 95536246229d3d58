/** Notes each open page in the index once it is at rest, and then closes it unless it is held. */
import type { RemudaProvider } from "remuda/yjs";
import { threadsToRead } from "./comments/threads.js";
import { type Heads, hasReached } from "./heads.js";
import type { PageText, Summary } from "./page-index.js";
import type { Search } from "./search.js";
import type { Workspace } from "./workspace.js";

/** A page is at rest this long after its last change. The package has stored it by then. */
const REST_MS = 1_500;
/** The package proves and archives only open pages. A page waits this long for both. */
const PATIENCE_MS = 45_000;
/** A page that somebody is writing in stays open through a pause of this length. */
const PAUSE_MS = 10_000;

export class Closer {
  /** When each open page was opened or last changed, and whether the index has it since. */
  readonly #pages = new Map<string, { atMs: number; isNoted: boolean; isBeingWritten: boolean }>();

  constructor(
    private readonly workspace: Workspace,
    private readonly search: Search,
    private readonly heads: Heads,
  ) {
    const { library, tree } = workspace;
    library.follow((lane, provider) => {
      if (provider === tree) return;
      this.touch(lane);
      provider.doc.on("update", () => this.touch(lane, provider.synced));
      provider.on("sync", () => this.touch(lane));
      provider.doc.on("destroy", () => this.#pages.delete(lane));
    });
  }

  touch(lane: string, isBeingWritten = this.#pages.get(lane)?.isBeingWritten ?? false): void {
    this.#pages.set(lane, { atMs: performance.now(), isNoted: false, isBeingWritten });
  }

  /** Calls must not overlap. */
  async sweep(): Promise<void> {
    await this.#note();
    this.#close();
  }

  /** Unsent edits and faults keep a page open, because the badge reports only on open pages. */
  #resting(): [string, RemudaProvider][] {
    return this.workspace.library.entries.filter(([lane, provider]) => {
      const { synced, durable, stored, pendingDurable, saveError, historyError } = provider;
      const restMs = this.workspace.index.unsent.has(lane) ? PATIENCE_MS : REST_MS;
      const isQuiet = performance.now() - (this.#pages.get(lane)?.atMs ?? Infinity) > restMs;
      const isOffline = !navigator.onLine || provider.remuda?.status.connection === "waiting";
      const isRead = synced || (isOffline && durable !== null);
      return isQuiet && isRead && stored && pendingDurable === 0 && !saveError && !historyError;
    });
  }

  async #note(): Promise<void> {
    const { search, heads, workspace } = this;
    const due = (): [string, RemudaProvider][] => this.#resting().filter(([lane]) => !this.#pages.get(lane)?.isNoted);
    const asked = new Set(due().map(([lane]) => lane));
    await heads.fetch([...asked].filter((lane) => !heads.of(lane)));
    const rows = due().flatMap(([lane, provider]): [string, Summary, PageText][] => {
      const [head, page] = [heads.of(lane), this.#pages.get(lane)];
      if (!page || !asked.has(lane) || (head && provider.synced && !hasReached(provider, head))) return [];
      page.isNoted = true;
      // A note about a merge shows only while its page is open.
      const isDone = head && provider.synced && !workspace.library.isHeld(lane, "note");
      const summary = {
        version: isDone ? head.version : null,
        lane: heads.laneOf(lane),
        isEmpty: provider.doc.store.clients.size === 0,
        threads: threadsToRead(provider.doc, workspace.membership.me),
      };
      return [[lane, summary, search.textOf(lane)]];
    });
    await workspace.index.store(rows);
  }

  #close(): void {
    const { library, space } = this.workspace;
    for (const [lane, { synced, completeness, archived }] of this.#resting()) {
      const [page, head] = [this.#pages.get(lane), this.heads.of(lane)];
      if (!page?.isNoted || library.isHeld(lane)) continue;
      const needsSnapshot = !archived && !head?.isArchived && space.mayWrite;
      const hasWork = synced && head?.last && (completeness === "indexed" || needsSnapshot);
      if (performance.now() - page.atMs < (hasWork ? PATIENCE_MS : page.isBeingWritten ? PAUSE_MS : 0)) continue;
      library.release(lane);
    }
    if (!space.isPrivate) document.body.dataset.openPages = String(this.#pages.size);
  }
}
