/** A tab can close or freeze before its edits are durable. The tab that sends them deletes their rows, which would count as unsent. */

import { Alarm } from "../common/scheduling.js";
import type { Journal } from "../documents/journal.js";
import type { Row } from "../documents/row-store.js";
import { findConflict } from "./conflicts.js";
import type { Document } from "./document.js";
import { contains } from "./updates.js";

/** Spares a read for each keystroke of a tab that is still open. */
const PAUSE_MS = 1_000;

export class TabRows {
  readonly #alarm: Alarm;
  #hadTabEdits = false;

  constructor(
    private readonly document: Document,
    journal: Journal,
  ) {
    const isDurable = ({ bytes, isLost }: Row): boolean =>
      !isLost && contains(document.replica.doc, bytes) && !findConflict(document.replica.doc, bytes);
    const sweep = (): Promise<void> => journal.replaceEdits(isDurable).catch((thrown) => document.report(thrown));
    this.#alarm = new Alarm(document.signal, () => document.isSynced && sweep());
  }

  /** Called after each change of the document. */
  schedule(): void {
    const hasTabEdits = this.document.edits.all.some(({ source }) => source === "tab");
    if (this.#hadTabEdits && !hasTabEdits) this.#alarm.postpone(PAUSE_MS);
    this.#hadTabEdits = hasTabEdits;
  }
}
