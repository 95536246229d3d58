/**
 * Opens the pages in which any tab of this browser has stored unsent edits.
 * The badge then counts those edits, and this tab sends them if the other one closes.
 */
import type { Remuda } from "remuda";
import { lanesOf, RemudaProvider, unsentDocuments } from "remuda/yjs";
import * as Y from "yjs";
import type { Membership } from "./membership.js";
import { treeName } from "./names.js";
import { Space } from "./spaces/space.js";
import type { Workspace } from "./workspace.js";

/** A tab that crashes announces nothing, so the storage is read again and again. */
const ROUND_MS = 1_000;
/** The next round comes sooner while a page with unsent edits is loading. */
const LOADING_ROUND_MS = 100;
/** The most documents that load or send at a time. Another tab's import may have thousands. */
const WINDOW = 32;

export class OtherTabs {
  /** How many documents have stored edits that no open document counts. Null while that is unknown. */
  uncounted: number | null = null;
  /** The documents with unsent edits that the tree does not list, by lane. An interrupted import leaves them. */
  readonly #unlisted = new Map<string, RemudaProvider>();
  /** A page is named by its first lane. After a restore, another lane holds it. */
  readonly #pages = new Map<string, string>();
  readonly #named = new Set<string>();
  readonly #trees = new Map<number, string>();
  readonly #loading = new Set<RemudaProvider>();
  #wake: (() => void) | undefined;

  constructor(private readonly workspace: Workspace) {
    for (const name of ["storage", "pageshow", "visibilitychange"])
      addEventListener(name, () => this.#wake?.(), { signal: workspace.closed });
    void this.#run();
  }

  get unlisted(): RemudaProvider[] {
    return [...this.#unlisted.values()];
  }

  async #run(): Promise<void> {
    const { closed } = this.workspace;
    while (!closed.aborted) {
      const [round] = await Promise.allSettled([this.#round()]);
      if (round.status === "rejected" && !closed.aborted) console.warn("The unsent edits were not read.", round.reason);
      const uncounted = round.status === "fulfilled" ? round.value : null;
      const hasChanged = uncounted !== this.uncounted;
      this.uncounted = uncounted;
      if (hasChanged) this.#announce();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        setTimeout(resolve, this.#loading.size > 0 || (hasChanged && uncounted) ? LOADING_ROUND_MS : ROUND_MS);
      });
    }
    this.#closeUnlisted([]);
  }

  /** Resolves to the number of uncounted documents. */
  async #round(): Promise<number> {
    const { index, library, tree, closed } = this.workspace;
    const [remuda] = await Promise.all([this.workspace.remuda, index.whenLoaded, tree.whenLoaded]);
    // This tab's import counts its own pages, and sends them at the provider's pace.
    const lanes = (await unsentDocuments(remuda)).filter((lane) => !index.unsent.has(lane));
    const treeLane = await this.#treeLane(remuda);
    await this.#findPages(
      remuda,
      lanes.filter((lane) => lane !== treeLane),
    );
    if (closed.aborted) return 0;
    this.#closeUnlisted(lanes.filter((lane) => !this.#pageOf(lane)));
    const sending = [...library.providers, ...this.unlisted].filter((it) => it.pendingDurable > 0 && !it.saveError);
    const providers = lanes.map((lane) =>
      lane === treeLane ? tree : this.#open(remuda, lane, sending.length + this.#loading.size < WINDOW),
    );
    return providers.filter((provider) => !provider?.pendingDurable).length;
  }

  /** Returns the document of a lane. Without `hasRoom`, it returns only one that is open already. */
  #open(remuda: Remuda, lane: string, hasRoom: boolean): RemudaProvider | undefined {
    const { workspace } = this;
    const { library, tree } = workspace;
    const page = this.#pageOf(lane);
    if (page && library.isOpen(page)) return workspace.page(page);
    if (page) return hasRoom ? this.#load(workspace.page(page)) : undefined;
    // The tree may be about to list the page, or to take over the edits of its last generation.
    if (this.#unlisted.has(lane) || !hasRoom || !tree.synced || tree.pendingDurable > 0)
      return this.#unlisted.get(lane);
    const provider = new RemudaProvider(remuda, { document: lane, awareness: lane }, new Y.Doc(), { presence: false });
    provider.on("sync-status", () => this.#announce());
    this.#unlisted.set(lane, provider);
    return this.#load(provider);
  }

  #load(provider: RemudaProvider): RemudaProvider {
    this.#loading.add(provider);
    // A document that fails to load stays uncounted, which the badge reports.
    void Promise.allSettled([provider.whenLoaded]).then(() => this.#loading.delete(provider));
    provider.doc.on("destroy", () => this.#loading.delete(provider));
    return provider;
  }

  #closeUnlisted(kept: string[]): void {
    for (const [lane, { doc }] of this.#unlisted) {
      if (kept.includes(lane)) continue;
      this.#unlisted.delete(lane);
      doc.destroy();
      this.#announce();
    }
  }

  #pageOf(lane: string): string | undefined {
    const { catalog, library } = this.workspace;
    return library.isOpen(lane) || catalog.page(lane) ? lane : this.#pages.get(lane);
  }

  async #findPages(remuda: Remuda, lanes: string[]): Promise<void> {
    const { catalog, index, library } = this.workspace;
    const isDone = (): boolean => lanes.every((lane) => this.#pageOf(lane));
    if (isDone()) return;
    const unnamed = catalog.entries.map(({ lane }) => lane).filter((page) => !this.#named.has(page));
    // The open pages are the likely ones.
    for (const page of new Set([...unnamed.filter((it) => library.isOpen(it)), ...unnamed])) {
      const noted = index.summaries.get(page)?.lane;
      const isCurrent = noted && noted !== page;
      this.#pages.set(isCurrent ? noted : (await lanesOf(remuda, this.workspace.roomOf(page))).document, page);
      this.#named.add(page);
      if (isDone()) return;
    }
  }

  async #treeLane(remuda: Remuda): Promise<string> {
    const generation = this.workspace.space.remembered.get("tree") ?? 0;
    const lane = this.#trees.get(generation) ?? (await lanesOf(remuda, treeName(generation))).document;
    this.#trees.set(generation, lane);
    return lane;
  }

  #announce(): void {
    this.workspace.library.dispatchEvent(new Event("status"));
  }
}

/** Counts the private spaces with unsent work, apart from the `open` ones. Another tab may have just created one. */
export function countUnopened(membership: Membership, open: string[]): number {
  const unopened = membership.remembered.get("spaces")?.filter(({ id, role }) => role && !open.includes(id)) ?? [];
  return unopened.filter(({ id }) => new Space(membership, id).remembered.get("hasUnsent")).length;
}
