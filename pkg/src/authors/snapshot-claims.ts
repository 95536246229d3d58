/** The authors that a snapshot names rest on its publisher's word, so they count only if the publisher is verified. */

import type { OpenedSnapshot } from "../cbqs/store/types.js";
import { isTable, readTable, tableEntry } from "../documents/author-table.js";
import { entriesOf, pack } from "../documents/content.js";
import type { Entry } from "../documents/message.js";
import { STAMP } from "./format.js";

/** Leaves out the stamp, and names the publisher as a voucher of the claims. */
export function withVouchedClaims({ publisher, ...opened }: OpenedSnapshot): OpenedSnapshot {
  const entries = entriesOf(opened.content);
  if (!entries) return opened;
  const author = publisher?.author ?? null;
  const vouch = (entry: Entry): Entry[] => {
    if (entry[1] === 0 && entry[0][0] === STAMP) return [];
    if (!isTable(entry)) return [entry];
    const table = (author !== null || publisher?.authorship === "owner") && readTable(entry[0]);
    if (!table) return [];
    const vouchers = [...new Set([...table.vouchers, ...(author === null ? [] : [author])])];
    const claims = table.claims.filter(([, , , user]) => user !== null);
    return [tableEntry({ vouchers, claims: claims.map(([client, from, to, user]) => [client, from, to, user, true]) })];
  };
  return { ...opened, content: pack(entries.flatMap(vouch)) };
}
