/** A restore can open the old lane of a moved page again. That lane then takes late edits, and reports no error. */
import { lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import { MEMBER_DIGITS, typistOf } from "../merges/displaced.js";
import { COMMENTS, TREE } from "../names.js";
import type { Workspace } from "../workspace.js";

export class ReopenedPages {
  readonly #opened = new Set<string>();
  #tree: string | undefined;

  constructor(private readonly workspace: Workspace) {}

  /** The moved pages in which this member has work that the move did not copy, and that is not settled. */
  async find(): Promise<string[]> {
    const { catalog, index, library, remuda, space } = this.workspace;
    if (catalog.departed.length === 0) return [];
    this.#tree ??= (await lanesOf(await remuda, TREE)).document;
    const lanes = catalog.departed.map(({ lane }) => lane).filter((lane) => this.#copiedState(lane));
    // The index starts anew after a restore. It has such a page only if this device heard of the move late.
    for (const lane of lanes.filter((it) => index.summaries.has(it) && !this.#opened.has(it))) {
      this.#opened.add(lane);
      await this.workspace.page(lane).whenLoaded;
    }
    const settled = space.remembered.get("settled") ?? {};
    return lanes.filter((lane) => library.isOpen(lane) && this.#countUncopied(lane) > (settled[lane] ?? 0));
  }

  /**
   * The server copies a reopened page again, with the edits that its old lane has taken.
   * Says how far that has come for this member's edits to a loaded page. Null if some of them are only on this device.
   */
  progressOf(lane: string): "saved" | "copied" | null {
    const { catalog } = this.workspace;
    const copied = catalog.copied(lane);
    if (!copied || !catalog.departed.some((it) => it.lane === lane)) return null;
    if (this.workspace.page(lane).pendingDurable > 0) return null;
    if (copied.tree !== this.#tree) return "saved";
    return this.#countBeyond(lane, copied.state) === 0 ? "copied" : null;
  }

  /** Call it when the edits have followed the page or were discarded. The old lane keeps them. */
  settle(lane: string): void {
    const { remembered } = this.workspace.space;
    const count = this.#countUncopied(lane);
    if (count > 0) remembered.set("settled", { ...remembered.get("settled"), [lane]: count });
  }

  /** Null unless the space was restored after the move. */
  #copiedState(lane: string): [client: number, clock: number][] | null {
    const copied = this.workspace.catalog.copied(lane);
    return copied && copied.tree !== this.#tree ? copied.state : null;
  }

  #countUncopied(lane: string): number {
    const state = this.#copiedState(lane);
    return state ? this.#countBeyond(lane, state) : 0;
  }

  #countBeyond(lane: string, state: [client: number, clock: number][]): number {
    const copied = new Map(state);
    const { doc } = this.workspace.page(lane);
    const { holderKey } = this.workspace.membership.me;
    const comments = doc.getArray<Y.Map<unknown>>(COMMENTS).toArray();
    const commenters = comments.filter((it) => it.get("by") === holderKey).map((it) => it._item?.id.client);
    const own = [...doc.store.clients.keys()].filter(
      (client) => typistOf(doc, client) === holderKey.slice(0, MEMBER_DIGITS) || commenters.includes(client),
    );
    return own.reduce((sum, client) => sum + Math.max(0, Y.getState(doc.store, client) - (copied.get(client) ?? 0)), 0);
  }
}
