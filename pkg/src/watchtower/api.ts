/** The functions of `remuda/watchtower` over a way to load the WebAssembly. */
import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { invalid, plain, toBytes, toText, toU64 } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { Use } from "../common/lazy.js";
import { lazily } from "../common/lazy.js";
import { allowProxy } from "../common/proxy.js";
import type { CustomFeedOptions } from "./reader.js";
import type { Feed } from "./feed.js";
import type { Journal } from "./journal.js";
import type { FeedsModule, WasmFeedPublisher } from "../feeds/load.js";
import type {
  ContentKeyIdentity,
  Draft,
  FeedJudgement,
  FeedOptions,
  FeedPublisherOptions,
  KeyEntry,
  MessageSigner,
  Published,
  Stream,
  WrappedDekAad,
} from "./types.js";
import { unsent } from "./unsent.js";

type Signing = Omit<FeedPublisherOptions, "signer" | "storage">;

/** Composes, seals and signs the messages of one stream. Whoever has it submits them. */
export class FeedPublisher {
  /** The messages after `headSequence` that an earlier publisher stored, oldest first. Submit them before any new one. */
  readonly unsubmitted: readonly Published[];
  readonly #journal: Journal | null;
  /** Why nothing more is signed. */
  #ended: RemudaError | null = null;
  readonly #use: Use<FeedsModule>;
  #wasm: WasmFeedPublisher;
  /** The stream and the current key, with the last sequence that cannot be dismissed. */
  #of: Signing;
  #last: bigint;
  #signer: MessageSigner;
  #turn: Promise<unknown> = Promise.resolve();

  /** @internal Use `feedPublisher`. */
  constructor(use: Use<FeedsModule>, wasm: WasmFeedPublisher, signer: MessageSigner, journal: Journal | null, of: Signing) {
    allowProxy(this);
    this.#of = of;
    this.#last = journal?.unsubmitted.at(-1)?.sequence ?? BigInt(of.headSequence);
    this.#journal = journal;
    this.unsubmitted = journal?.unsubmitted ?? [];
    this.#use = use;
    this.#wasm = wasm;
    this.#signer = signer;
  }

  /**
   * Signs a message for the next sequence; calls that overlap are done one after the other. A sequence is taken once its message is
   * signed. Without `storage`, store the result before you submit it: another message for its sequence is equivocation.
   *
   * Throws `RemudaError`: `misuse/argument`, `watchtower/payload-too-large`, `watchtower/signature` when the signer has another key,
   * `client/closed`, or what the signer throws. After a `store/…` code, open the publisher again.
   */
  publish(draft: Draft, options?: Abortable): Promise<Published> {
    return this.#inOrder(async () => {
      if (this.#ended) throw this.#ended;
      const published: Published = await this.#wasm.publish(draft, (bytes: Uint8Array) => sign(this.#signer, bytes));
      await this.#journal?.add(published).catch((error: RemudaError) => {
        // The next message would leave a hole where this one is missing.
        this.#ended = error;
        throw error;
      });
      this.#last = published.sequence;
      // A later message may have been sent.
      unsent.set(published, () => this.#inOrder(async () => (this.#last === published.sequence ? this.#rewind(this.#last) : undefined)));
      return published;
    }, options);
  }

  /**
   * Deletes a message that the actor has refused, and every later one, so that their sequences are signed again.
   * A node that kept such a message can show it beside the new one as equivocation. Throws `client/invalid-argument` or a `store/…` code.
   */
  dismiss({ sequence }: Pick<Published, "sequence">, options?: Abortable): Promise<void> {
    return this.#inOrder(() => this.#rewind(toU64(sequence, "sequence")), options);
  }

  async #rewind(sequence: bigint): Promise<void> {
    if (this.#ended) throw this.#ended;
    const head = BigInt(this.#of.headSequence);
    if (sequence <= head || sequence > this.#last) throw invalid("sequence", `that of a signed message after ${head}`, sequence);
    await this.#journal?.deleteFrom(sequence);
    this.#last = sequence - 1n;
    const wasm = await this.#use((module) => new module.FeedPublisher({ ...this.#of, headSequence: this.#last }));
    this.#wasm.free();
    this.#wasm = wasm;
  }

  /** Waits for the calls in progress, and frees the `storage` folder for other processes. */
  close(): Promise<void> {
    return this.#inOrder(async () => {
      this.#ended = RemudaError.client("client/closed");
      await this.#journal?.close();
    });
  }

  /** Signs with another key from the next message on. Throws `watchtower/key-schedule` for what is no key. */
  rotate(signingKeyId: bigint, publicKey: string, signer: MessageSigner, options?: Abortable): Promise<void> {
    return this.#inOrder(async () => {
      this.#wasm.rotate(toU64(signingKeyId, "signingKeyId"), toText(publicKey, "publicKey"));
      this.#signer = signer;
      this.#of = { ...this.#of, signingKeyId, publicKey };
    }, options);
  }

  #inOrder<T>(task: () => Promise<T>, options: Abortable = {}): Promise<T> {
    return abortable(options, () => {
      const turn = this.#turn.then(() => this.#use(task));
      this.#turn = turn.catch(() => undefined);
      return turn;
    });
  }
}

async function sign(signer: MessageSigner, bytes: Uint8Array): Promise<Uint8Array> {
  if (typeof signer === "function") return plain(await signer(bytes));
  return new Uint8Array(await crypto.subtle.sign("Ed25519", signer, new Uint8Array(bytes)));
}

export interface WatchtowerApi {
  /**
   * Opens a feed: its database, and a worker that follows it. What is stored can be read at once, offline too.
   *
   * Throws `RemudaError`: `client/no-worker`, `client/no-locks`; `misuse/argument` when an option is malformed; `watchtower/filter` for a
   * filter that is none; a `store/…` code when the database cannot be opened.
   */
  openFeed(options: FeedOptions | CustomFeedOptions): Promise<Feed>;

  /**
   * Starts publishing after `headSequence`, or after the last message in `storage` if that is later.
   * Throws `misuse/argument`, `watchtower/key-schedule` for an invalid key, `client/invalid-argument`, or a `store/…` code.
   */
  feedPublisher(of: FeedPublisherOptions, options?: Abortable): Promise<FeedPublisher>;

  /**
   * Makes a file of evidence of two messages, each as it was `signed`; null where they do not contradict each other.
   *
   * Throws `RemudaError`: `misuse/argument`; a `watchtower/…` code where one of them is not signed under the schedule.
   */
  evidence(of: { stream: Stream; schedule: readonly KeyEntry[]; a: Uint8Array; b: Uint8Array }, options?: Abortable): Promise<Uint8Array | null>;

  /**
   * Judges a file of evidence that anybody made. Give the schedule that you trust: without one the file's own is taken, which only says
   * that whoever has those keys contradicted themselves.
   */
  checkEvidence(file: Uint8Array, trusted?: { schedule?: readonly KeyEntry[] }, options?: Abortable): Promise<FeedJudgement>;

  /** `derive_content_key`: the content key of an epoch, from the publisher's stream secret. */
  deriveContentKey(of: { streamSecret: Uint8Array; chainId: bigint; stream: Stream; keyEpoch: bigint }, options?: Abortable): Promise<Uint8Array>;

  /** `content_key_identity_bytes`: what is hashed to the curve. */
  contentKeyIdentity(identity: ContentKeyIdentity, options?: Abortable): Promise<Uint8Array>;

  /** `base_wrapped_dek_aad`: what a wrapped content key is bound to. */
  wrappedDekAad(of: WrappedDekAad, options?: Abortable): Promise<Uint8Array>;
}

export function watchtowerApi(
  load: () => Promise<FeedsModule>,
  openFeed: WatchtowerApi["openFeed"],
  openJournal: (of: FeedPublisherOptions) => Promise<Journal>,
): WatchtowerApi {
  const use = lazily(load, RemudaError.from);
  return {
    openFeed,
    async feedPublisher(given, options) {
      const { signer, storage, ...of } = given;
      // This checks the options before any folder is locked.
      let wasm = await use((module) => new module.FeedPublisher(of), options);
      const journal = storage ? await openJournal(given) : null;
      const last = journal?.unsubmitted.at(-1);
      if (last) wasm = await use((module) => new module.FeedPublisher({ ...of, headSequence: last.sequence }));
      return new FeedPublisher(use, wasm, signer, journal, of);
    },
    evidence: (of, options) => use((module) => module.watchtowerEvidence(of) ?? null, options),
    checkEvidence: (file, trusted = {}, options) => use((module) => module.checkWatchtowerEvidence(trusted, toBytes(file, "file")), options),
    deriveContentKey: (of, options) => use((module) => module.deriveContentKey(of), options),
    contentKeyIdentity: (identity, options) => use((module) => module.contentKeyIdentity(identity), options),
    wrappedDekAad: (of, options) => use((module) => module.wrappedDekAad(of), options),
  };
}
