/** Records which member each Yjs client belongs to. */
import type * as Y from "yjs";
import type { Page } from "../page.js";

/** The member who has typed as this Yjs client. Undefined for an import, and for the stock binding. */
export const typistOf = ({ typists }: Page, client: number): string | undefined => typists.get(String(client));

/** The Yjs clients that have added something. During a composition, the editor can write as a second client. */
export const writersOf = ({ beforeState, afterState }: Y.Transaction): number[] =>
  [...afterState.keys()].filter((client) => afterState.get(client) !== beforeState.get(client));

/** Names `member` as the typist of a local transaction. Call it in `afterTransaction`. */
export function recordTypist(page: Page, transaction: Y.Transaction, member: string): void {
  for (const client of [page.doc.clientID, ...writersOf(transaction)])
    if (!typistOf(page, client)) page.typists.set(String(client), member);
}
