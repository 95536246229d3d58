/** The owner's signed statement that a stream succeeds others. */
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { hexToBytes } from "../../common/hex.js";
import type { AccessAnswer, Redirection } from "../types.js";
import { Moves, placeMapsMessage } from "./place-map.js";

/** An admin key signs grants as digests of 32 bytes, so this longer text can never pass for one. */
export function redirectionMessage(
  { context, streamId }: Pick<AccessAnswer, "context" | "streamId">,
  { predecessors, issuedAtMs }: Omit<Redirection, "signatures">,
): Uint8Array<ArrayBuffer> {
  const earlier = predecessors.map(({ streamId, isCopiedById }) => [streamId, isCopiedById]);
  return new TextEncoder().encode(`remuda/redirection/v1\n${JSON.stringify([context, streamId, issuedAtMs, earlier])}`);
}

/**
 * The moves from the stream of `old` to the one of `now`.
 * Null unless the key that signed the grant of `old` has also signed that change.
 */
export async function verifiedMoves(remuda: Remuda, old: AccessAnswer, now: AccessAnswer): Promise<Moves | null> {
  const { redirection } = now;
  if (!redirection) return null;
  const port: Port<"redirectionSigner" | "verifySignature"> = remuda.port;
  const adminKey = await port.call("redirectionSigner", [old, now]);
  if (!adminKey) return null;
  const { predecessors, issuedAtMs, places } = redirection;
  const signature = places?.signatures.find((it) => it.adminKey === adminKey)?.signature;
  if (!places || !signature) return new Moves([]);
  const message = placeMapsMessage(now, issuedAtMs, places.maps);
  const isSigned = await port.call("verifySignature", [hexToBytes(adminKey), message, hexToBytes(signature)]);
  const ids = predecessors.map(({ streamId }) => streamId);
  const wanted = ids.includes(old.streamId) ? ids.slice(ids.indexOf(old.streamId)) : [];
  const maps = isSigned ? places.maps.filter(({ streamId }) => wanted.includes(streamId)) : [];
  return new Moves(maps.length === wanted.length ? maps : []);
}
