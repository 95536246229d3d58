/** This installation's signature key and key packages, stored in the topics' database. */
import { Installation } from "../../../generated/mls/remuda_mls.js";
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Topic } from "../types.js";
import { consume, decode, encode, type StoredMember } from "./records.js";

/** The signature key is stored as the state of this key package topic, which is never followed. */
const SIGNER_TOPIC = `03${"00".repeat(32)}`;
const DAY_MS = 86_400_000;
const ROTATE_AFTER_MS = 7 * DAY_MS;
/** An invitation that was queued offline may still use a replaced key package. */
const RETIRE_AFTER_MS = 30 * DAY_MS;

/** The state of the welcome topic is a list of these, newest first. */
export interface StoredKeyPackage {
  bytes: string;
  secrets: string;
  createdAtMs: number;
  /** When the backend accepted a newer one. */
  replacedAtMs?: number;
}

/** The header of the stored signature key. */
interface StoredSigner extends StoredMember {
  /** Whether its credential is XMTP's protobuf message. */
  isXmtp?: boolean;
}

export class Keys {
  readonly signer: Installation;
  readonly member: StoredMember;
  readonly #topics: Topics;
  readonly #welcomes: Topic;

  private constructor(topics: Topics, stored: Uint8Array) {
    const [{ isXmtp, ...member }, keys] = decode<StoredSigner>(stored);
    const identity = hexToBytes(member.identity);
    this.member = member;
    this.signer = isXmtp ? Installation.forXmtp(identity, keys) : new Installation(identity, keys);
    this.#topics = topics;
    this.#welcomes = `01${member.installation}`;
  }

  /** Loads the installation, or creates it with the identity that `identify` returns. `isXmtp` applies to a new one. */
  static async open(
    topics: Topics,
    isXmtp: boolean,
    identify: (installation: string) => Promise<Uint8Array>,
  ): Promise<Keys> {
    const stored = await update(topics, SIGNER_TOPIC, async (stored) => {
      if (stored) return stored;
      const keys = Installation.generateKeys();
      const installation = bytesToHex(keys.subarray(0, 32));
      const identity = await identify(installation);
      if (isXmtp) requireText(identity);
      return encode<StoredSigner>({ installation, identity: bytesToHex(identity), isXmtp }, keys);
    });
    const keys = new Keys(topics, stored);
    await topics.follow([keys.#welcomes]);
    return keys;
  }

  /** Publishes the newest key package, after replacing it if it is old. Private keys are stored first. */
  async publish(rotate: boolean): Promise<void> {
    const now = Date.now();
    const [newest, ...older] = await this.#updatePackages((all) => {
      if (all[0] && !rotate && now - all[0].createdAtMs < ROTATE_AFTER_MS) return all;
      return consume(this.signer.keyPackage(), ({ bytes, secrets }) => [
        { bytes: bytesToHex(bytes), secrets: bytesToHex(secrets), createdAtMs: now },
        ...all,
      ]);
    });
    await this.#topics.publishKeyPackage(hexToBytes((newest as StoredKeyPackage).bytes));
    if (older.length === 0) return;
    const replaced = new Set(older.map(({ bytes }) => bytes));
    const isDue = ({ replacedAtMs = now }: StoredKeyPackage): boolean => now - replacedAtMs > RETIRE_AFTER_MS;
    // A welcome that is not processed yet may need an old key.
    const canRetire = older.some(isDue) && (await this.#topics.sync([this.#welcomes])).length === 0;
    await this.#updatePackages((all) =>
      all
        .filter((entry) => !(canRetire && isDue(entry)))
        .map((entry) => (replaced.has(entry.bytes) ? { replacedAtMs: now, ...entry } : entry)),
    );
  }

  async #updatePackages(change: (all: StoredKeyPackage[]) => StoredKeyPackage[]): Promise<StoredKeyPackage[]> {
    return keyPackages(
      await update(this.#topics, this.#welcomes, async (stored) => encode(change(keyPackages(stored)))),
    );
  }
}

function requireText(identity: Uint8Array): void {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(identity);
  } catch (cause) {
    const details = 'with `envelopes: "xmtp"`, `identity` must be UTF-8 text; encode binary data as base64';
    throw RemudaError.client("client/invalid-argument", details, cause);
  }
}

export function keyPackages(state: Uint8Array | null | undefined): StoredKeyPackage[] {
  return state ? decode<StoredKeyPackage[]>(state)[0] : [];
}

/** Reads, changes and writes a state. It starts again when another tab wrote in between. */
async function update(
  topics: Topics,
  topic: Topic,
  change: (stored?: Uint8Array) => Promise<Uint8Array>,
): Promise<Uint8Array> {
  for (;;) {
    const stored = await topics.readState(topic);
    const changed = await change(stored);
    try {
      if (changed !== stored) await topics.replaceState(topic, stored, changed);
      return changed;
    } catch (thrown) {
      if (RemudaError.from(thrown).code !== "store/conflict") throw thrown;
    }
  }
}
