/** The functions of `remuda/bps` over a way to load the WebAssembly. */
import type { Abortable } from "../common/abort.js";
import { toBytes, toPayload, toText } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { lazily } from "../common/lazy.js";
import type { Cohort, CohortJudgement, PublisherOptions, SubscriberOptions } from "./types.js";
import type { Publisher, Subscriber } from "./cohort.js";
import type { FeedsModule } from "../feeds/load.js";

export interface BpsApi {
  /**
   * Opens a subscriber: its database, and a worker that receives. What is stored can be read at once, offline too.
   *
   * Throws `RemudaError`: `client/no-worker`, `client/no-locks`; `misuse/argument` when an option is malformed; a `store/…` code when the
   * database cannot be opened.
   */
  openSubscriber(options: SubscriberOptions): Promise<Subscriber>;

  /**
   * Opens a publisher: its database, and a worker that sends its updates.
   * In Node it throws `client/invalid-argument` without `storage` or `nextIndex`, because a restart would reuse indexes.
   *
   * Throws `client/no-worker`, `client/no-locks`, `misuse/argument` for a malformed option, or a `store/…` code if the
   * database cannot be opened.
   */
  openPublisher(options: PublisherOptions): Promise<Publisher>;

  /** Judges an update as it was stored (`signed`): `null` when the owner signed it for its index, or the code of why not. */
  checkUpdate(claim: Cohort & { update: Uint8Array }, options?: Abortable): Promise<string | null>;

  /**
   * Makes a file of evidence of two updates, each as it was `signed`; null where they do not contradict each other: an author signs the
   * same words again under another challenge.
   *
   * Throws `RemudaError`: `misuse/argument`; a `bps/…` code where one of them is no update of the owner.
   */
  evidence(of: Cohort & { a: Uint8Array; b: Uint8Array }, options?: Abortable): Promise<Uint8Array | null>;

  /** Judges a file of evidence that anybody made: its owner and topic are what it is about. */
  checkEvidence(file: Uint8Array, options?: Abortable): Promise<CohortJudgement>;

  /** The address of the content-addressed chunk of a payload of at most 4,096 bytes. Throws `bps/chunk-length`. */
  chunkAddress(payload: Uint8Array, options?: Abortable): Promise<string>;

  /** Where an owner's chunk of this identifier is. Throws `misuse/argument`. */
  socAddress(id: string, owner: string, options?: Abortable): Promise<string>;

  /** The bytes of a single-owner chunk, signed with `secretKey`. Throws `misuse/argument`, `bps/chunk-length`. */
  singleOwnerChunk(id: string, payload: Uint8Array, secretKey: Uint8Array, options?: Abortable): Promise<Uint8Array>;

  /** The address that a secret key signs as. Throws `misuse/argument`. */
  ownerOf(secretKey: Uint8Array, options?: Abortable): Promise<string>;
}

export function bpsApi(
  load: () => Promise<FeedsModule>,
  openSubscriber: BpsApi["openSubscriber"],
  openPublisher: BpsApi["openPublisher"],
): BpsApi {
  const use = lazily(load, RemudaError.from);
  return {
    openSubscriber,
    openPublisher,
    checkUpdate: ({ update, ...cohort }, options) => use((module) => module.checkBpsUpdate(cohort, toBytes(update, "update")) ?? null, options),
    evidence: (of, options) => use((module) => module.bpsEvidence(of) ?? null, options),
    checkEvidence: (file, options) => use((module) => module.checkBpsEvidence(toBytes(file, "file")), options),
    chunkAddress: (payload, options) => use((module) => module.chunkAddress(toPayload(payload, "payload")), options),
    socAddress: (id, owner, options) => use((module) => module.socAddress(toText(id, "id"), toText(owner, "owner")), options),
    singleOwnerChunk: (id, payload, secretKey, options) => use((module) => module.singleOwnerChunk(toText(id, "id"), toPayload(payload, "payload"), toBytes(secretKey, "secretKey")), options),
    ownerOf: (secretKey, options) => use((module) => module.ownerOf(toBytes(secretKey, "secretKey")), options),
  };
}
