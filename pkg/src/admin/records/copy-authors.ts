/** Keeps the authors of records that the owner copies to another stream. */

import { isSigned } from "../../authors/magic.js";
import { authorError } from "../../cbqs/author-error.js";
import type { AuthorFields } from "../../cbqs/author-types.js";
import type { StoreClient } from "../../cbqs/page/store/client.js";
import type { AppendRecord } from "../../cbqs/types.js";
import { readTable, tableEntry } from "../../documents/author-table.js";
import { type Entry, PART_BYTES } from "../../documents/message.js";

export type Copy = Pick<AppendRecord, "signAs" | "signedAtMs" | "messageId"> & { payload: Uint8Array };

/** A signature holds for one stream, so the owner signs the copy for the author whom it has verified. */
export function signatureOf({ author = null, authorship, ...record }: AuthorFields): Omit<Copy, "payload"> {
  const signedAtMs = record.signedAtMs ?? null;
  return authorship === "owner" ? { signedAtMs } : { signAs: author, signedAtMs };
}

/** A fast lane's history is not checked for repeats, so only the first record of each author and message id keeps its name. */
export function copiesOf(entries: Entry[]): Copy[] {
  const seen = new Set<string>();
  return entries.map(([payload, , signed]) => {
    const id = `${signed?.messageId} ${signed?.author}`;
    const isRepeat = seen.has(id);
    seen.add(id);
    if (!signed || isRepeat) return { payload, signAs: null };
    return { payload, ...signatureOf(signed), ...(signed.messageId && { messageId: signed.messageId }) };
  });
}

/** Splits a document's table of authors into records of about `maxBytes` at most. */
export function tableRecords(payload: Uint8Array, maxBytes = PART_BYTES): Copy[] {
  const { vouchers = [], claims = [] } = readTable(payload) ?? {};
  if (payload.length <= maxBytes || claims.length < 2) return [{ payload, signedAtMs: null }];
  const halves = [claims.slice(0, claims.length >> 1), claims.slice(claims.length >> 1)];
  return halves.flatMap((half) => tableRecords(tableEntry({ vouchers, claims: half })[0], maxBytes));
}

/** Refuses a signed record if the state has lost the `authors` option. Its copy would be unreadable. */
export function requireChecked(
  { hasAuthors }: Pick<StoreClient, "hasAuthors">,
  { payload }: { payload: Uint8Array | null },
): void {
  if (payload && !hasAuthors && isSigned(payload)) throw authorError("client/authors-off");
}
