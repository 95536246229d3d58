/** Records how much of the page each edit's author had received. Yjs does not say whether two edits were concurrent. */

import * as Y from "yjs";
import type { Change } from "./edit.js";
import type { Page } from "./page.js";
import { append, firstIndex, shifted } from "./stored.js";

type State = [client: number, clock: number];
/** From this clock on, the client had these states, and everything that their clients had by then. */
type Entry = [client: number, from: number, states: State[], keepsNumbersWhole?: true];
type StateVector = Map<number, number>;

const isEntry = (value: unknown): value is Entry =>
  Array.isArray(value) && Array.isArray(value[2]) && value[2].every(Array.isArray);

export class Causality {
  /** By client, in the order of their clocks. */
  readonly #entries = new Map<number, Entry[]>();
  readonly #read = new Set<Entry>();
  /** The highest clock of each client that any entry lists. */
  readonly #listed: StateVector = new Map();
  readonly #vectors = new Map<Entry, StateVector>();
  /** The entries that name edits which this device lacks. */
  readonly #incomplete = new Set<Entry>();
  /** The last character of this tab's last edit, and the number of deletions at that time. */
  #last: { typed: Y.ID | null; deletions: number } = { typed: null, deletions: 0 };

  constructor(private readonly page: Page) {
    this.#readEntries();
    page.seen.observe(() => this.#readEntries());
    page.doc.on("afterTransaction", () => this.#incomplete.clear());
  }

  /** Whether the author of `edit` had `other`. True if that is unknown, as for an import or an earlier release. */
  hadSeen(edit: Y.ID, other: Y.ID): boolean {
    if (edit.client === other.client) return other.clock <= edit.clock;
    const entry = this.#entryAt(edit);
    if (!entry || this.#incomplete.has(entry)) return true;
    const vector = this.#vectors.get(entry) ?? this.#vectorOf(entry);
    return !vector || other.clock < (vector.get(other.client) ?? 0);
  }

  areConcurrent(left: Y.ID, right: Y.ID): boolean {
    return left.client !== right.client && !this.hadSeen(left, right) && !this.hadSeen(right, left);
  }

  /** False for an edit of an earlier release, which stored a changed digit by itself. */
  keepsNumbersWhole(edit: Y.ID): boolean {
    return this.#entryAt(edit)?.[3] === true;
  }

  /** Whether this tab's last edit typed this character last. */
  isLastTyped(id: Y.ID): boolean {
    return Y.compareIDs(id, this.#last.typed);
  }

  /** Call it at the end of an edit. Continued typing needs no entry until somebody deletes. */
  record({ beforeState }: Y.Transaction, changes: readonly Change[]): void {
    const { page } = this;
    const [change, another] = changes;
    if (!change) return;
    const typed = change.kind === "insert" && !another ? change.chars : [];
    const deletions = page.erased.length + page.cut.length;
    const left = typed[0] && Y.getItem(page.doc.store, typed[0].id).origin;
    const isContinued = left && Y.compareIDs(left, this.#last.typed) && deletions === this.#last.deletions;
    this.#last = { typed: typed[0] ? shifted(typed[0].id, typed.length - 1) : null, deletions };
    const states = [...beforeState].filter(
      ([client, clock]) => client !== page.doc.clientID && clock > (this.#listed.get(client) ?? 0),
    );
    if (this.#entries.has(page.doc.clientID) && (isContinued || states.length === 0)) return;
    page.seen.push([[page.doc.clientID, beforeState.get(page.doc.clientID) ?? 0, states, true]]);
  }

  #readEntries(): void {
    for (const entry of this.page.seen) {
      if (!isEntry(entry) || this.#read.has(entry)) continue;
      this.#read.add(entry);
      append(this.#entries, entry[0], entry);
      for (const [client, clock] of entry[2]) this.#listed.set(client, Math.max(clock, this.#listed.get(client) ?? 0));
    }
  }

  #entryAt({ client, clock }: Y.ID): Entry | undefined {
    const entries = this.#entries.get(client) ?? [];
    return entries[firstIndex(entries, ([, from]) => from > clock) - 1];
  }

  #vectorOf(entry: Entry): StateVector | null {
    const vector: StateVector = new Map();
    const visited = new Map<number, number>();
    const pending: State[] = [[entry[0], entry[1] + 1]];
    for (const [client, clock] of pending) {
      if (clock > Y.getState(this.page.doc.store, client)) {
        this.#incomplete.add(entry);
        return null;
      }
      vector.set(client, Math.max(clock, vector.get(client) ?? 0));
      const entries = this.#entries.get(client) ?? [];
      let at = visited.get(client) ?? 0;
      for (; (entries[at]?.[1] ?? Infinity) < clock; at++) pending.push(...(entries[at] as Entry)[2]);
      visited.set(client, at);
    }
    this.#vectors.set(entry, vector);
    return vector;
  }
}

const known = new WeakMap<Page, Causality>();

export function causalityOf(page: Page): Causality {
  const causality = known.get(page) ?? new Causality(page);
  known.set(page, causality);
  return causality;
}
