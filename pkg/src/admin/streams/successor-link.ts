/**
 * The owner's authenticated link from a recovered stream to its successor. It lets a state that has lost the recovery
 * find the successor. `spec/REDIRECTIONS.md` describes the format.
 */

import { nullIfLost } from "../base/error.js";
import { randomHex } from "../base/keys.js";
import type { StreamRecord } from "../base/types.js";
import { type Background, type Creation, create } from "../owner/create.js";
import type { Owner } from "../owner/owner.js";
import { submitConfig } from "../owner/settings.js";
import { recallLinks } from "../owner/stored-links.js";
import { isClosed } from "../state/generation.js";
import { replaceBy, successorOf } from "../state/life-cycle.js";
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
 * Leaves a closed stream with a link under an id that the provider lacks. A server without the state then finds the
 * successor, and cannot create a second history under that id. Several processes may do so at once.
 */
export async function reserveId(stateless: Owner, nonce: bigint, kind: Creation, salt: number): Promise<void> {
  const stream = await create(stateless, nonce, kind);
  try {
    await writeLink(stateless, stream, salt);
    await stateless.submit({ type: "CloseStream", streamId: stateless.streamId });
  } catch (thrown) {
    if (!isClosed((await stateless.read()).stream)) throw thrown;
  }
}

/** Creates the stream that a link of `owner` with this salt leads to. */
export async function createLinked(owner: Owner, salt: number, kind: Creation, background: Background): Promise<Owner> {
  const nonce = BigInt(`0x${(await deriveLink(owner, salt)).successorNonce}`);
  const successor = await owner.ofNonce(nonce);
  await create(successor, nonce, kind, background);
  return successor;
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
  // The closed stream may have had predecessors itself. Only the successor's own copy also has the places.
  await recallLinks(successor).catch(nullIfLost);
  const redirection = await signRedirection(owner, await recallLinks(owner), to, true);
  await successor.state.change((state) => {
    state.redirection ??= redirection;
  });
  await owner.state.change((state) => {
    if (!successorOf(state.life)) state.life = replaceBy(state.life, successor.streamId);
  });
  return successor;
}
