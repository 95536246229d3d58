/**
 * Converts the held work that releases 0.4.0 to 0.6.0 have stored, once for each user and endpoint.
 * It needs the user's keys, so it runs after the client has opened. Each step can be repeated.
 */

import { RowStore } from "../../../documents/row-store.js";
import { heldEntries } from "../../../unsent/appends.js";
import { oldestFirst } from "../../cache.js";
import type { HeldPage } from "../../membership/held-pages.js";
import type { Settling } from "../../membership/settler.js";
import type { AccessAnswer } from "../../types.js";
import { importRows } from "./import-appends.js";
import { importDisputes } from "./set-aside.js";

/** Call it unless the cache `isMigrated`: after the client has followed its earlier streams, and before any page is judged. */
export async function migrateHeldWork(settling: Settling): Promise<void> {
  const { remuda, answer, cache } = settling;
  // An open page of those releases has halted, but it can still store appends outside the fenced database.
  const [pages, previous] = await Promise.all([cache.pages.list(), cache.get("previous")]);
  const mayGrow = pages.some(({ isOpen }) => isOpen);
  await importDisputes(settling);
  for (const stream of [...oldestFirst(previous), answer]) await importPages(settling, stream);
  await restorePages(settling);
  if (!mayGrow && !remuda.hasLostUser) await cache.setMigrated();
}

async function importPages({ remuda, answer, cache, openOffline }: Settling, stream: AccessAnswer): Promise<void> {
  const found = await RowStore.confirmed(remuda, `${stream.context}:${stream.streamId}`).lanesWith("append");
  if (found.length === 0) return;
  const listed = await cache.pages.list();
  // Another endpoint may store its appends in a partition, so it imports those of its own pages.
  const pages = found.filter((page) => !listed.some((it) => it.page === page && it.url !== cache.pages.url));
  for (const page of pages.filter((page) => !listed.some((it) => it.page === page)))
    await cache.pages.put(page, unknownPage(stream, Date.now(), true));
  const client = stream.streamId === answer.streamId ? remuda : await openOffline(stream);
  try {
    await importRows(client, cache, pages);
  } finally {
    if (client !== remuda) await client.close();
  }
}

/** A tab of 0.6.0 could not see the held entries of 0.7.0, so it deleted the rows of their pages. */
async function restorePages({ remuda, answer, cache }: Settling): Promise<void> {
  const entries = await heldEntries(remuda);
  if (entries.length === 0) return;
  const known = new Set((await cache.pages.list()).map(({ page }) => page));
  for (const { hold, createdAtMs } of entries) {
    if (!hold.page || known.has(hold.page)) continue;
    known.add(hold.page);
    await cache.pages.put(hold.page, unknownPage(answer, Number(createdAtMs), hold.reason === "set-aside"));
  }
}

/** The row of a page whose sign-in is unknown. Only the user's claim releases changes that are set aside. */
function unknownPage({ streamId, user }: AccessAnswer, sinceMs: number, isSetAside: boolean): HeldPage {
  return { streamId, user, sinceMs, isKnown: false, mayBeForeign: isSetAside, isContested: isSetAside };
}
