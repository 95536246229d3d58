/**
 * Opens the pages in which any tab of this browser has unsent edits.
 * The badge then counts those edits, and this tab sends them if the other one closes.
 */
import type { Membership } from "./membership.js";
import { Space } from "./spaces/space.js";
import type { Workspace } from "./workspace.js";

/** A frozen tab, or a page in the back-forward cache, misses the storage event. */
const EVENTS = ["storage", "pageshow", "visibilitychange"];

export class OtherTabs {
  readonly #loading = new Set<string>();

  constructor(private readonly workspace: Workspace) {
    for (const name of EVENTS) addEventListener(name, () => this.#openUnsent(), { signal: workspace.closed });
    this.#openUnsent();
  }

  /** How many pages with unsent edits are still loading. They cannot count their edits yet. */
  get loading(): number {
    return this.#loading.size;
  }

  #openUnsent(): void {
    const { library, space } = this.workspace;
    for (const [lane, room] of Object.entries(space.remembered.get("unsent") ?? {})) {
      if (this.#loading.has(lane)) continue;
      this.#loading.add(lane);
      // The badge reports a page that fails to load.
      void Promise.allSettled([library.open(lane, room).whenLoaded]).then(() => {
        this.#loading.delete(lane);
        library.dispatchEvent(new Event("status"));
      });
      library.dispatchEvent(new Event("status"));
    }
  }
}

/** Counts the private spaces with unsent work, apart from the `open` ones. Another tab may have just created one. */
export function countUnopened(membership: Membership, open: string[]): number {
  const unopened = membership.remembered.get("spaces")?.filter(({ id, role }) => role && !open.includes(id)) ?? [];
  return unopened.filter(({ id }) => new Space(membership, id).remembered.get("hasUnsent")).length;
}
