import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Place } from "../cbqs/snapshots.js";
import type { AppendRecord } from "../cbqs/types.js";
import { toId } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { bytesToHex } from "../common/hex.js";
import type { Limited } from "./scheduling.js";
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

/** Sends a record once. A missing lane is created first, if `create` is given. */
export async function sendTo(
  remuda: Remuda,
  record: AppendRecord,
  create: (() => Promise<unknown>) | null,
  inTurn: Limited,
): Promise<Place> {
  const send = (): Promise<Place> => inTurn(() => remuda.send(record));
  try {
    return await send();
  } catch (thrown) {
    const { code } = RemudaError.from(thrown);
    const port: Port<"readChain"> = remuda.port;
    // The next attempt is then encrypted under the active key.
    if (hasCode({ code }, ["encryption/*", "provider/encryption-*"])) await port.call("readChain", []);
    if (code !== "provider/lane-not-found" || !create) throw thrown;
    await create();
    return send();
  }
}
