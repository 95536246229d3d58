/**
 * The owner's authenticated link from a recovered stream to its successor. It lets a state that has lost the recovery
 * find the successor. `spec/REDIRECTIONS.md` describes the format.
 */

import { randomHex } from "../base/keys.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "../owner/owner.js";
import { submitConfig } from "../owner/settings.js";
import { isClosed } from "../state/generation.js";
import { signRedirection } from "./succession.js";

const DIGITS = 10;
/** A provider refuses a delivery rate below the append rate. */
const SALT_OFFSET = 16 ** DIGITS;

/** A second recovery from the same backup gets another salt, and so other keys. */
export function randomSalt(): number {
  return Number.parseInt(randomHex(DIGITS / 2), 16);
}

export async function deriveLink(owner: Owner, salt: number): Promise<{ successorNonce: string; tag: bigint }> {
  const secret = await owner.derive(`remuda/successor/v1\n${owner.streamId}\n${salt}`);
  return { successorNonce: secret.slice(0, 16), tag: BigInt(`0x${secret.slice(16, 16 + DIGITS)}`) };
}

/** Call it just before the stream is closed, because the link replaces its two rate limits. */
export async function writeLink(owner: Owner, { config }: StreamRecord, salt: number): Promise<void> {
  const { tag } = await deriveLink(owner, salt);
  await submitConfig(owner, { ...config, maxAppendBytesPerSec: tag, maxDeliveredBytesPerSec: SALT_OFFSET + salt });
}

/**
 * Finds the successor of a closed stream, for state that has forgotten the recovery.
 * It signs the redirection again, without which no client would find the documents. The members stay unknown.
 */
export async function rediscover(owner: Owner, stream: StreamRecord): Promise<Owner | null> {
  if (!isClosed(stream)) return null;
  const { maxAppendBytesPerSec, maxDeliveredBytesPerSec } = stream.config;
  const { successorNonce, tag } = await deriveLink(owner, Number(maxDeliveredBytesPerSec) - SALT_OFFSET);
  if (tag !== maxAppendBytesPerSec) return null;
  const successor = await owner.ofNonce(BigInt(`0x${successorNonce}`));
  const to = { context: await owner.chain.context(), streamId: successor.streamId };
  const redirection = await signRedirection(owner, await owner.state.load(), to, true);
  await successor.state.change((state) => {
    state.redirection ??= redirection;
  });
  await owner.state.change((state) => {
    state.successor ??= successor.streamId;
  });
  return successor;
}
