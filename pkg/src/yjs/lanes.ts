import type { Remuda } from "../cbqs/remuda.js";
import type { Room } from "./types.js";

/** The lanes of a document, by id. */
export interface Lanes {
  document: string;
  awareness: string;
}

/** The lanes of a document: what a grant for it is to cover. Throws `client/closed`, the reason of `signal`. */
export async function lanesOf(remuda: Remuda, room: Room, options: { signal?: AbortSignal } = {}): Promise<Lanes> {
  if (typeof room !== "string") return room;
  const [document, awareness] = await Promise.all(
    (["document", "awareness"] as const).map(async (which) => remuda.laneId(await nonce(room, which), options)),
  );
  return { document: document!, awareness: awareness! };
}

/** Makes one lane of a document, by a grant with LANE_ADMIN; false for one that has no name. Throws as `Remuda.createLane`. */
export async function createLane(remuda: Remuda, room: Room, which: keyof Lanes): Promise<boolean> {
  if (typeof room !== "string") return false;
  await remuda.createLane({ laneNonce: await nonce(room, which) });
  return true;
}

async function nonce(name: string, which: keyof Lanes): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`remuda/yjs/${which}/${name}`));
  return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
