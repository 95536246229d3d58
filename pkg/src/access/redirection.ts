/** The owner's signed statement that a stream succeeds others. */
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { hexToBytes } from "../common/hex.js";
import { Moves, placeMapsMessage } from "./place-map.js";
import type { AccessAnswer, Redirection } from "./types.js";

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
  const { predecessors, issuedAtMs, places } = redirection;
  const ids = predecessors.map(({ streamId }) => streamId);
  // A backup from before a recovery leads to a second successor of the same stream. The later one counts.
  const isLaterSibling =
    old.redirection?.predecessors.some(({ streamId }) => ids.includes(streamId)) &&
    old.redirection.issuedAtMs < issuedAtMs;
  if (!ids.includes(old.streamId) && !isLaterSibling) return null;
  const port: Port<"hasSignedGrant" | "verifySignature"> = remuda.port;
  for (const { adminKey, signature } of redirection.signatures) {
    const verify = (message: Uint8Array, signed: Uint8Array): Promise<boolean> =>
      port.call("verifySignature", [hexToBytes(adminKey), message, signed]);
    if (!(await port.call("hasSignedGrant", [hexToBytes(adminKey), hexToBytes(old.grant)]))) continue;
    if (!(await verify(redirectionMessage(now, redirection), hexToBytes(signature)))) return null;
    const signed = places?.signatures.find((it) => it.adminKey === adminKey)?.signature;
    const isSigned =
      places && signed && (await verify(placeMapsMessage(now, issuedAtMs, places.maps), hexToBytes(signed)));
    const wanted = ids.includes(old.streamId) ? ids.slice(ids.indexOf(old.streamId)) : [];
    const maps = isSigned ? places.maps.filter(({ streamId }) => wanted.includes(streamId)) : [];
    return new Moves(maps.length === wanted.length ? maps : []);
  }
  return null;
}
