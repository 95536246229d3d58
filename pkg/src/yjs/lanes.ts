import type { Remuda } from "../cbqs/page/remuda.js";
import { toId } from "../common/arguments.js";
import { bytesToHex } from "../common/hex.js";
import type { Room } from "./types.js";

/** The lanes of a document, by id. */
export interface Lanes {
  document: string;
  awareness: string;
}

/** The lanes of a document: what a grant for it is to cover. Throws `client/invalid-argument`, `client/closed`, the reason of `signal`. */
export async function lanesOf(remuda: Remuda, room: Room, options: { signal?: AbortSignal } = {}): Promise<Lanes> {
  const lane = async (which: keyof Lanes): Promise<string> => {
    const nonce = await laneNonce(room, which);
    return nonce ? remuda.laneId(nonce, options) : toId((room as Lanes)[which], `room.${which}`);
  };
  const [document, awareness] = await Promise.all([lane("document"), lane("awareness")]);
  return { document, awareness };
}

/** The nonce that creates a lane of a room; undefined for a lane that is given by id. */
export async function laneNonce(room: Room, which: keyof Lanes): Promise<string | undefined> {
  const name = typeof room === "string" ? room : which in room ? undefined : (room as { name?: string }).name;
  if (name === undefined) return undefined;
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`remuda/yjs/${which}/${name}`));
  return bytesToHex(new Uint8Array(digest));
}
