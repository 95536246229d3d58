/** Encrypts the text of a rejection on an encrypted stream. `spec/MECHANISMS.md` has the construction. */
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Decision } from "../group-types.js";
import { pageKeys } from "./page-keys.js";
import { decodeReason } from "./reason.js";
import type { Session } from "./session.js";

/** The field has no room for a nonce or a tag, so a Feistel network permutes all 32 bytes as one block. */
const ROUNDS = [0, 1, 2, 3];
const HALF = 16;
const NO_REASON = "0".repeat(64);

type Decide<T> = (decision: Decision, signal?: AbortSignal) => Promise<T>;

/** The field to send for the job at `sequence`. A hash stays as it is. Without a data key the text is left out. */
export async function encryptReason(session: Session, sequence: bigint, field: string): Promise<string> {
  if (!session.isEncrypted || decodeReason(field) === null) return field;
  const [newest] = await reasonKeys(session);
  return newest ? permute(newest, sequence, field, ROUNDS) : NO_REASON;
}

/** The field as `reject` made it. It stays as it is if it is a hash, a clear text, or a text under a key that this client lacks. */
export async function decryptReason(session: Session, sequence: bigint, field: string): Promise<string> {
  if (!session.isEncrypted || decodeReason(field) !== null) return field;
  for (const key of await reasonKeys(session)) {
    const clear = await permute(key, sequence, field, [...ROUNDS].reverse());
    if (decodeReason(clear) !== null) return clear;
  }
  return field;
}

/** Makes the decisions of one lease encrypt their reason. They still leave in the order of their calls. */
export function encryptingReasons<T>(session: Session, sequence: bigint, decide: Decide<T>): Decide<T> {
  let rejection: Promise<unknown> | undefined;
  return (decision, signal) => {
    if (decision.action !== "reject" || !session.isEncrypted)
      return rejection?.then(() => decide(decision, signal)) ?? decide(decision, signal);
    const encrypted = Promise.resolve(rejection).then(() => encryptReason(session, sequence, decision.reason));
    const decided = encrypted.then((reason) => decide({ ...decision, reason }, signal));
    rejection = Promise.allSettled([encrypted]);
    return decided;
  };
}

/** Newest first. */
async function reasonKeys(session: Session): Promise<CryptoKey[]> {
  const info = new TextEncoder().encode("remuda/reject/v1");
  const derivation = { name: "HKDF", hash: "SHA-256", salt: hexToBytes(session.streamId), info };
  const derive = async (secret: Uint8Array<ArrayBuffer>): Promise<CryptoKey> => {
    const material = await crypto.subtle.importKey("raw", secret, "HKDF", false, ["deriveKey"]);
    secret.fill(0);
    return crypto.subtle.deriveKey(derivation, material, { name: "HMAC", hash: "SHA-256", length: 256 }, false, [
      "sign",
    ]);
  };
  const keys = [...(await pageKeys(session))].sort(([one], [other]) => other - one);
  return Promise.all(keys.map(([, secret]) => derive(secret)));
}

/** The same rounds in reverse order undo it. */
async function permute(key: CryptoKey, sequence: bigint, field: string, rounds: number[]): Promise<string> {
  const block = hexToBytes(field);
  const [left, right] = [block.subarray(0, HALF), block.subarray(HALF)];
  const tweak = hexToBytes(sequence.toString(16).padStart(16, "0"));
  for (const round of rounds) {
    const [changed, kept] = round % 2 === 0 ? [left, right] : [right, left];
    const input = new Uint8Array(concatenate([Uint8Array.of(round), tweak, kept]));
    const pad = new Uint8Array(await crypto.subtle.sign("HMAC", key, input));
    changed.set(changed.map((byte, at) => byte ^ (pad[at] as number)));
  }
  return bytesToHex(block);
}
