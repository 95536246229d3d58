/** Deletes the unsaved edits of one document from every place that could send them later. */

import type { Awareness } from "y-protocols/awareness";
import type { Remuda } from "../cbqs/remuda.js";
import { rescued } from "../documents/rescued-edits.js";
import { type Row, RowStore } from "../documents/row-store.js";
import { isInBrowser } from "../documents/table.js";
import type { Link } from "./link.js";

const DISCARD = "discard-edits";

function openChannel({ identity, session }: Remuda): BroadcastChannel | null {
  return session.store.channel(`remuda/yjs/${identity}/${session.streamId}/discard`);
}

/** Lets the documents of a client follow a discard in any of the user's tabs. */
export function followDiscards(remuda: Remuda, links: () => Link[]): void {
  const tabs = remuda.ended ? null : openChannel(remuda);
  const drop = (lane: string): void => {
    for (const link of links()) if (link.lane === lane) link.document.dropEdits();
  };
  tabs?.addEventListener("message", ({ data }) => drop(data));
  remuda.addEventListener(DISCARD, (event) => {
    const { detail: lane } = event as CustomEvent<string>;
    drop(lane);
    if (!remuda.ended) tabs?.postMessage(lane);
  });
  remuda.addEventListener("status", () => remuda.ended && tabs?.close());
}

export async function discardEdits({ document, journal, lane, stream: { remuda } }: Link): Promise<void> {
  if (remuda.ended) throw remuda.ended;
  remuda.dispatchEvent(new CustomEvent(DISCARD, { detail: lane }));
  const copies = await dismissible(remuda, lane);
  // A closed tab may have left rows that this one has not read.
  const { hold } = remuda.session;
  const store = hold?.isActive ? RowStore.confirmed(remuda) : journal.store;
  const isShown = ({ kind, page }: Row): boolean =>
    kind === "edit" || Boolean(page && hold?.isActive && !hold.hidden.includes(page));
  const stored = (await store.read(lane, "edit", "disputed")).filter(isShown);
  const kept = new Set(document.rows().map(({ id }) => id));
  const own = stored.filter((row) => !kept.has(row.id) && !row.isPainted && !row.isCarried && !row.isLost);
  await store.write(lane, [], own);
  for (const { remove } of isInBrowser(store.table) ? await rescued(store.owner + lane) : []) await remove();
  // A dismissal is stored after it has resolved, and the next page would take the edits from their copy.
  for (;;) {
    const changed = new Promise((resolve) => remuda.addEventListener("status", resolve, { once: true }));
    const left = (await dismissible(remuda, lane)).filter((entry) => copies.includes(entry));
    if (left.length === 0) break;
    await Promise.all(left.map((entry) => remuda.tryDismiss(entry)));
    await changed;
  }
  // A deleted document may have stayed for these edits.
  if (remuda.session.keepsUnsentEdits) remuda.dispatchEvent(new Event("orders-claimed"));
}

/** An emptied document has a new client id. Editors would show the cursor of the old one as a collaborator's. */
export function followClientId(awareness: Awareness): void {
  const state = awareness.getLocalState();
  awareness.setLocalState(null);
  awareness.clientID = awareness.doc.clientID;
  // Others ignore a state whose clock is zero.
  awareness.meta.set(awareness.clientID, awareness.meta.get(awareness.clientID) ?? { clock: 0, lastUpdated: 0 });
  awareness.setLocalState(state);
}

async function dismissible(remuda: Remuda, lane: string): Promise<bigint[]> {
  const entries: bigint[] = [];
  for await (const it of remuda.outbox())
    if (it.lane === lane && (it.state === "queued" || it.state === "failed")) entries.push(it.entry);
  return entries;
}
