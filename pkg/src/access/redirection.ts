/** The owner's signed statement that a stream succeeds others. */
import type { Remuda } from "../cbqs/remuda.js";
import { concatenate } from "../common/concatenate.js";
import { hexToBytes } from "../common/hex.js";
import { keccak256 } from "./keccak.js";
import type { AccessAnswer, Redirection } from "./types.js";

const SIGNATURE_BYTES = 64;

/** An admin key signs grants as digests of 32 bytes, so this longer text can never pass for one. */
export function redirectionMessage(
  { context, streamId }: Pick<AccessAnswer, "context" | "streamId">,
  { predecessors, issuedAtMs }: Omit<Redirection, "signatures">,
): Uint8Array<ArrayBuffer> {
  const earlier = predecessors.map(({ streamId, isCopiedById }) => [streamId, isCopiedById]);
  return new TextEncoder().encode(`remuda/redirection/v1\n${JSON.stringify([context, streamId, issuedAtMs, earlier])}`);
}

/** Whether the key that signed the grant of `old` has also signed the change from that stream to the one of `now`. */
export async function isRedirected(remuda: Remuda, old: AccessAnswer, now: AccessAnswer): Promise<boolean> {
  const { redirection } = now;
  if (!redirection) return false;
  const ids = redirection.predecessors.map(({ streamId }) => streamId);
  // A backup from before a recovery leads to a second successor of the same stream. The later one counts.
  const isLaterSibling =
    old.redirection?.predecessors.some(({ streamId }) => ids.includes(streamId)) &&
    old.redirection.issuedAtMs < redirection.issuedAtMs;
  if (!ids.includes(old.streamId) && !isLaterSibling) return false;
  const grant = hexToBytes(old.grant);
  const digest = keccak256(
    concatenate([new TextEncoder().encode("cbqs/stream-grant/v1"), grant.subarray(0, -SIGNATURE_BYTES)]),
  );
  for (const { adminKey, signature } of redirection.signatures) {
    const verify = (message: Uint8Array, signed: Uint8Array): Promise<boolean> =>
      remuda.worker.call("verifySignature", [hexToBytes(adminKey), message, signed]);
    if (await verify(digest, grant.slice(-SIGNATURE_BYTES)))
      return verify(redirectionMessage(now, redirection), hexToBytes(signature));
  }
  return false;
}
