/** Records one subscription of an in-memory client, from a chosen receipt on and in consecutive parts. */

import { unpack } from "../cbqs/item-page.js";
import type { AnySpec } from "../cbqs/options.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { type ExpectedGeneration, signDraft } from "../cbqs/snapshots.js";
import type { Recording, SubscriptionStatus } from "../cbqs/types.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { generateHolderKey } from "../keys/holder-key.js";
import { described, type Verifier } from "../verify/audit-glue.js";
import { EMPTY } from "../verify/bytes.js";

/** Room for the largest legal batch. Parts normally end long before this. */
const MAX_RECORDING_BYTES = 320 << 20;
/** In effect no limit, because the group's `maxInFlight` applies too. */
const MAX_LEASES = 2 ** 30;

type Subscribing = "subscribe" | "unsubscribe" | "hydrate" | "want" | "acceptGap" | "read" | "prune" | "remove";

export class Recorder {
  readonly #port: Port<Subscribing | "startRecording" | "stopRecording">;
  #isSubscribed = false;

  constructor(
    readonly remuda: Remuda,
    readonly verifier: Verifier,
    readonly spec: AnySpec,
    readonly key: string,
  ) {
    this.#port = remuda.port;
  }

  get status(): SubscriptionStatus | undefined {
    return this.#isSubscribed ? this.remuda.status.subscriptions.find(({ key }) => key === this.key) : undefined;
  }

  /** Starts after a receipt, or where the provider starts a new subscriber. */
  async start(after: Uint8Array | undefined): Promise<void> {
    const port = this.#port;
    const snapshot = after && (await this.#emptySnapshot(after));
    await port.call("remove", [this.key]);
    // Recording starts first, so that it misses no frame.
    await this.rotate();
    this.#isSubscribed = true;
    await Promise.all([snapshot && port.call("hydrate", [this.spec, snapshot]), port.call("subscribe", [this.spec])]);
    // A group sends its records only with leases.
    if ("verification" in this.spec && this.spec.verification === "group")
      await port.call("want", [this.key, [MAX_LEASES, ""]]);
  }

  /** Ends one part and starts the next in one step. */
  rotate(): Promise<Recording | null> {
    return this.#port.call("startRecording", [this.key, MAX_RECORDING_BYTES]);
  }

  async stop(): Promise<Recording | null> {
    if (!this.#isSubscribed) return null;
    this.#isSubscribed = false;
    await this.#port.call("unsubscribe", [this.key]);
    return this.#port.call("stopRecording", []);
  }

  /** Whether the subscription started at a signed retention floor, and not merely at the head. */
  async startsAtFloor(): Promise<boolean> {
    const [first] = unpack(await this.#port.call("read", [this.key, 0n, 1]));
    return first?.kind === "gap" && first.assurance === "retention-anchor";
  }

  acceptGap(): Promise<void> {
    return this.#port.call("acceptGap", [this.key]);
  }

  /** Deletes the client's copy of the verified records, and returns its size in bytes. */
  async prune(): Promise<number> {
    const { bytes } = await this.remuda.usage();
    if (bytes > 0) await this.#port.call("prune", [this.key, { maxBytes: 0 }]);
    return bytes;
  }

  /** A monitor has no application state. Hydrating an empty snapshot verifies the receipt and resumes after it (CIP-39 §15). */
  async #emptySnapshot(receipt: Uint8Array): Promise<ExpectedGeneration> {
    const { manifest, digest } = described<{ manifest: string; digest: string }>(
      this.verifier.draftEmptySnapshot(receipt),
      "in the stored position",
    );
    const key = await generateHolderKey();
    const publicKey = bytesToHex(key.publicKey);
    const generation = await signDraft(
      { receipt, manifests: [{ bytes: hexToBytes(manifest), digest: hexToBytes(digest) }] },
      [{ bytes: EMPTY, lane: null, reference: EMPTY, encryptionGeneration: 0n }],
      { publicKey, sign: async (bytes) => new Uint8Array(await crypto.subtle.sign("Ed25519", key.privateKey, bytes)) },
    );
    return { ...generation, authorizedKeys: [publicKey] };
  }
}
