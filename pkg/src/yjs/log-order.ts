/**
 * Yjs keeps the first content of each id, so all readers must decide a conflict by the order of the log.
 * A replica leaves that order when it takes new batches while earlier ones are missing.
 */
import type * as Y from "yjs";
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
    const all = [...replica.joiner.unfinished(), ...entries()];
    const signed = all.filter(([, , record]) => record?.author);
    const others = all.filter(([, , record]) => !record?.author);
    // Two versions of a `base` conflict too, but neither has an author.
    const hasAuthor = ({ client, clock }: Y.ID): boolean => replica.attribution.authorOf(client, clock) !== null;
    const conflicts = [...conflictsOf(replica, signed), ...conflictsOf(replica, others).filter(hasAuthor)];
    for (const { client, clock } of conflicts) this.#settled.add(`${client} ${clock}`);
    return this.revision > revision;
  }
}

function conflictsOf({ doc }: Replica, entries: Entry[]): Y.ID[] {
  const { wellFormed } = screen(YJS, updatesOf(entries));
  return wellFormed.flatMap((update) => findConflict(doc, update) ?? []);
}
