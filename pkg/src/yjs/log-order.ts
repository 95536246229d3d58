/**
 * Yjs keeps the first content of each id, so all readers must decide a conflict by the order of the log.
 * A replica leaves that order when it takes new batches while earlier ones are missing.
 */
import { updatesOf } from "../documents/content.js";
import type { Entry } from "../documents/message.js";
import { screen } from "../documents/update-rules.js";
import { findConflict } from "./conflicts.js";
import * as YJS from "./library.js";
import type { Replica } from "./replica.js";

export class LogOrder {
  /** The conflicts for which the document was read again. Each is in order from then on. */
  readonly #settled = new Set<string>();

  /** Grows whenever {@link isBrokenBy} returns true. */
  get revision(): number {
    return this.#settled.size;
  }

  /** Whether the replica may have later content under an id that these earlier entries use. It must then be read again. */
  isBrokenBy(replica: Replica, entries: () => Entry[]): boolean {
    if (replica.ahead <= replica.place) return false;
    const { revision } = this;
    const updates = updatesOf([...replica.joiner.unfinished(), ...entries()]);
    for (const update of screen(YJS, updates).wellFormed) {
      const id = findConflict(replica.doc, update);
      if (id) this.#settled.add(`${id.client} ${id.clock}`);
    }
    return this.revision > revision;
  }
}
