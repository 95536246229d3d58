/**
 * The stored edits of the user's other tabs. A tab can close or freeze before its edits are durable, and before it has
 * announced them. The tab that sends them deletes their rows, which would count as unsent.
 */

import { Alarm } from "../common/scheduling.js";
import type { Journal } from "../documents/journal.js";
import type { Row } from "../documents/row-store.js";
import { unloadedEdits } from "../unsent/edits.js";
import { findConflict } from "./conflicts.js";
import type { Document } from "./document.js";
import { contains, isWellFormed } from "./updates.js";

/** Spares a read for each keystroke of a tab that is still open. */
const PAUSE_MS = 1_000;

export class TabRows {
  readonly #alarm: Alarm;
  #hadTabEdits = false;
  /** The ids and names of the edits that the last `read` found. One that was discarded since must not return. */
  #found = new Set<string>();

  constructor(
    private readonly document: Document,
    private readonly journal: Journal,
    private readonly lane: string,
  ) {
    const isDurable = ({ bytes, origin }: Row): boolean =>
      !origin?.endsWith("lost") && contains(document.replica.doc, bytes) && !findConflict(document.replica.doc, bytes);
    const sweep = (): Promise<void> => journal.replaceEdits(isDurable).catch((thrown) => document.report(thrown));
    this.#alarm = new Alarm(document.signal, () => document.isSynced && sweep());
  }

  /** Gives the document the edits that other tabs have stored since it loaded. */
  async read(): Promise<void> {
    const unloaded = await unloadedEdits(this.journal.store, this.lane);
    const rows = await this.journal.readOthers();
    const edits = [
      ...rows.filter(({ origin }) => !origin),
      ...unloaded.filter(({ bytes }) => isWellFormed(bytes)).map(({ name, bytes }) => ({ id: name, bytes })),
    ];
    for (const { id, bytes } of edits) if (!this.#found.has(id)) this.document.adopt(bytes, "tab");
    this.#found = new Set(edits.map(({ id }) => id));
    // Some may be durable already.
    if (rows.length > 0) this.#alarm.within(PAUSE_MS);
  }

  /** Called after each change of the document. */
  schedule(): void {
    const hasTabEdits = this.document.edits.all.some(({ source }) => source === "tab");
    if (this.#hadTabEdits && !hasTabEdits) this.#alarm.postpone(PAUSE_MS);
    this.#hadTabEdits = hasTabEdits;
  }
}
