/** Tells the open documents of a user's tabs that the owner has deleted some, by a verified order. */
import type { Remuda } from "../cbqs/page/remuda.js";

const ERASED = "lanes-erased";

function openChannel({ identity, session }: Remuda): BroadcastChannel | null {
  return session.store.channel(`remuda/yjs/${identity}/${session.streamId}/erased`);
}

export function announceErased(remuda: Remuda, lanes: ReadonlySet<string>): void {
  remuda.dispatchEvent(new CustomEvent(ERASED, { detail: lanes }));
  const tabs = openChannel(remuda);
  tabs?.postMessage(lanes);
  tabs?.close();
}

/** `listener` may hear of a lane more than once. */
export function onErased(remuda: Remuda, listener: (lanes: ReadonlySet<string>) => void): void {
  const tabs = remuda.ended ? null : openChannel(remuda);
  tabs?.addEventListener("message", ({ data }) => listener(data));
  remuda.addEventListener(ERASED, (event) => listener((event as CustomEvent).detail));
  remuda.addEventListener("status", () => remuda.ended && tabs?.close());
}
