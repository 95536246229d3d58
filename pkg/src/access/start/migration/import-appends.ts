/** Releases 0.4.0 to 0.6.0 stored the appends of an unconfirmed page outside the outbox. This makes them held entries. */

import type { Remuda } from "../../../cbqs/page/remuda.js";
import type { AppendRecord } from "../../../cbqs/types.js";
import { RemudaError } from "../../../common/error.js";
import { hexToBytes } from "../../../common/hex.js";
import { jsonObject } from "../../../common/http.js";
import { type Row, RowStore } from "../../../documents/row-store.js";
import { heldEntries } from "../../../unsent/appends.js";
import type { AccessCache } from "../../cache.js";

/** An append that is too large for one entry keeps its content in failed entries of this size. */
const PART_BYTES = 1_000_000;

/** The stored JSON of an append. */
export interface OldAppend extends Pick<AppendRecord, "lane" | "ordered"> {
  messageId: string;
  payload: string;
  expiresAtMs: string;
}

type Imported = OldAppend & Pick<AppendRecord, "heldBy" | "ageMs">;

/** Imports the rows of these pages, oldest first. */
export async function importRows(remuda: Remuda, cache: AccessCache, pages: string[]): Promise<void> {
  const store = RowStore.confirmed(remuda);
  // Tabs take turns by this lock. A tab of 0.6.0 takes it too.
  await remuda.session.store.profile.navigator.locks.request(`remuda/settle/${cache.id}`, async () => {
    const rows: (Row & { page: string })[] = [];
    for (const page of pages) for (const row of await store.read(page, "append")) rows.push({ ...row, page });
    // A row's id starts with its time.
    rows.sort((one, other) => (one.id < other.id ? -1 : 1));
    const appends = rows.map(({ id, bytes, page }) => ({
      ...(jsonObject(bytes) as unknown as OldAppend),
      heldBy: page,
      ageMs: Math.max(0, Date.now() - Number(id.slice(0, 13))),
    }));
    await importAppends(remuda, appends);
    await Promise.all(rows.map((row) => store.write(row.page, [], [row])));
  });
}

/** An entry marks its source as imported by its message id. It stays held until the caller has deleted that source. */
export async function importAppends(remuda: Remuda, appends: Imported[]): Promise<void> {
  const known = new Set((await heldEntries(remuda)).map(({ messageId }) => messageId));
  for await (const { messageId, state } of remuda.outbox()) if (state !== "failed") known.add(messageId);
  for (const append of appends.filter(({ messageId }) => !known.has(messageId))) {
    const record = { ...append, payload: hexToBytes(append.payload), expiresAtMs: BigInt(append.expiresAtMs) };
    await remuda.append(record).catch((thrown: unknown) => importFailed(remuda, record, RemudaError.from(thrown)));
  }
}

async function importFailed(remuda: Remuda, record: AppendRecord, error: RemudaError): Promise<void> {
  if (error.remedy !== "fix-request") throw error;
  const length = Math.ceil(record.payload.length / PART_BYTES) || 1;
  const parts = Array.from({ length }, (_, index) => {
    const payload = record.payload.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
    const failure = { code: error.code, meaning: `${error.meaning} This entry has part ${index + 1} of ${length}.` };
    return remuda.append({ ...record, ordered: true, payload, failure });
  });
  await Promise.all(parts);
}
