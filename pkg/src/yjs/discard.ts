/** Deletes the unsaved edits of one document from every place that could send them later. */

import type { Awareness } from "y-protocols/awareness";
import type { Remuda } from "../cbqs/page/remuda.js";
import { appends } from "../unsent/appends.js";
import { edits } from "../unsent/edits.js";
import type { StreamWork } from "../unsent/work.js";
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

export async function discardEdits({ document, lane, stream: { remuda } }: Link): Promise<void> {
  if (remuda.ended) throw remuda.ended;
  remuda.dispatchEvent(new CustomEvent(DISCARD, { detail: lane }));
  const { hold } = remuda.session;
  const isShown = ({ lane: its, page }: StreamWork): boolean =>
    its === lane && (!page || page === hold?.page || Boolean(hold?.isActive && !hold.hidden.includes(page)));
  const copies = (await appends.list(remuda)).filter(isShown);
  // A closed tab may have left edits that this one has not read.
  const stored = (await edits.list(remuda, true)).filter(isShown);
  const kept = new Set(document.rows().map(({ id }) => id));
  const own = stored.filter(({ id, origin }) => !origin && !kept.has(id));
  await edits.discard(remuda, own);
  await appends.discard(remuda, copies);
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
