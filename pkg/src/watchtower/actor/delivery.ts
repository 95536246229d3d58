/** Gets an epoch's content key from the committee. All state is on the chain, so a reload or another tab continues it. */
import type { Abortable } from "../../common/abort.js";
import { bytesToHex } from "../../common/hex.js";
import type { MemberKey } from "../../keys/agreement.js";
import { combine } from "../partials.js";
import { unwrap } from "../recovery-api.js";
import { checkKey, openPartial } from "./account-key.js";
import type { FeedActor } from "./actor.js";
import type { Calls } from "./calls.js";
import { encode } from "./calls.js";
import { actorError, hasCode } from "./error.js";
import type { PaidHead } from "./price.js";
import { MAX_EPOCHS_PER_ACQUIRE, paid } from "./price.js";
import type { SealRequest } from "./types.js";
import { binding } from "./wrapping.js";

export class Delivery {
  /** The bad partials that were reported, as `request:index`. */
  readonly #reported = new Set<string>();
  /** The last answer that had too few valid partials. Polling does not verify it again. */
  #insufficient: { answer: string; error: unknown } | null = null;
  #registering: Promise<bigint> | null = null;

  constructor(
    private readonly actor: FeedActor,
    private readonly calls: Calls,
    private readonly key: MemberKey,
    private readonly onBadPartial: (keyEpoch: bigint, index: number) => void,
  ) {}

  /** Returns the id of the key, and registers the key first if necessary. */
  register(): Promise<bigint> {
    this.#registering ??= this.#register().finally(() => {
      this.#registering = null;
    });
    return this.#registering;
  }

  async #register(): Promise<bigint> {
    await checkKey(await this.calls.wasm(), this.key);
    const { active, all } = await this.#keyIds({});
    if (active !== undefined) return active;
    if (all.length > 0) throw actorError("actor/key-revoked", `accountKeyId: ${all.join(", ")}`);
    return (await this.actor.registerAccountKey(this.key.publicKey)).accountKeyId;
  }

  /** Two tabs can register the same key at once, so it may have several ids. */
  async #keyIds(options: Abortable): Promise<{ active: bigint | undefined; all: bigint[] }> {
    const keys = await this.actor.accountKeys(undefined, options);
    const own = keys.filter(({ publicKey }) => publicKey === bytesToHex(this.key.publicKey));
    return {
      active: own.find(({ status }) => status === "active")?.accountKeyId,
      all: own.map(({ accountKeyId }) => accountKeyId),
    };
  }

  async contentKey(keyEpoch: bigint, options: Abortable): Promise<Uint8Array> {
    await checkKey(await this.calls.wasm(options), this.key);
    // The head comes first. If the epoch was over then, no request for it can appear after the next reads.
    const head = paid(await this.actor.head(options));
    const delivered = await this.#collect(head, keyEpoch, options);
    if (delivered) return delivered;
    if (keyEpoch < head.keyEpoch) throw actorError("actor/epoch-passed", `epoch ${keyEpoch}`);
    await this.#request(head, keyEpoch, options);
    const renewed = await this.#collect(head, keyEpoch, options);
    if (!renewed) throw actorError("actor/too-few-partials", `the key of epoch ${keyEpoch} was requested`);
    return renewed;
  }

  /** Null if no request can yield the key: there is none, it expired, or the key was wrapped again. */
  async #collect(head: PaidHead, keyEpoch: bigint, options: Abortable): Promise<Uint8Array | null> {
    let pending: unknown;
    for (const accountKeyId of (await this.#keyIds(options)).all) {
      const request = await this.actor.sealRequest({ keyEpoch, accountKeyId }, options);
      try {
        const key = request && (await this.#recover(head, keyEpoch, request, options));
        if (key) return key;
      } catch (thrown) {
        if (!hasCode(thrown, "actor/too-few-partials")) throw thrown;
        if (request?.status !== "expired") pending = thrown;
      }
    }
    if (pending) throw pending;
    return null;
  }

  async #recover(
    head: PaidHead,
    keyEpoch: bigint,
    request: SealRequest,
    options: Abortable,
  ): Promise<Uint8Array | null> {
    const { sealRequestId, generation } = request;
    // A later generation may hold a new key, so it comes first. It cannot be requested for an epoch that is over.
    const isOver = keyEpoch < head.keyEpoch;
    const [wrapped] =
      isOver && request.wrappedKey ? [request.wrappedKey] : await this.actor.wrappedKeys(keyEpoch, 1, options);
    if (wrapped?.generation !== generation) return null;

    const wasm = await this.calls.wasm(options);
    const committee = await this.actor.committee(wrapped.committeeEpoch, options);
    const name = { chainId: head.chainId, stream: this.calls.stream, keyEpoch, generation };
    const { identity, baseAad } = binding(wasm, name, committee, this.actor.overrideHash);
    const answer = bytesToHex(encode(wasm, { identity, committee, request }));
    if (this.#insufficient?.answer === answer) throw this.#insufficient.error;

    // An envelope that does not open gives an empty signature, which is rejected like a wrong one.
    const opening = request.partials.map(async (sealed) => ({
      index: sealed.index,
      signature: (await openPartial(wasm, this.key, sealRequestId, sealed)) ?? new Uint8Array(),
    }));
    const partials = await Promise.all(opening);
    const reject = (index: number): void => {
      if (this.#reported.has(`${sealRequestId}:${index}`)) return;
      this.#reported.add(`${sealRequestId}:${index}`);
      this.onBadPartial(keyEpoch, index);
    };
    try {
      const { sigma } = combine(wasm, { identity, committee, partials }, reject);
      return unwrap(wasm, { sigma, baseAad, wrapped: wrapped.wrappedDek });
    } catch (error) {
      if (hasCode(error, "actor/too-few-partials")) this.#insufficient = { answer, error };
      throw error;
    }
  }

  /**
   * Requests the keys of the paid epochs again. The target is never above the paid window, so this charges nothing.
   * Queries first rule out the refusals that only the publisher can fix, because a refused transaction costs gas.
   */
  async #request({ keyEpoch: current }: PaidHead, keyEpoch: bigint, options: Abortable): Promise<void> {
    const activeUntil = await this.actor.activeUntil(undefined, options);
    if (activeUntil === null || activeUntil < keyEpoch) throw actorError("actor/epoch-unpaid", `epoch ${keyEpoch}`);
    const window = activeUntil - current + 1n;
    const epochs = window < MAX_EPOCHS_PER_ACQUIRE ? window : MAX_EPOCHS_PER_ACQUIRE;
    if (keyEpoch >= current + epochs) throw actorError("actor/acquire-range-too-large", `epoch ${keyEpoch}`);
    const { committeeEpoch } = await this.actor.committee(undefined, options);
    const wrapped = new Map((await this.actor.wrappedKeys(current, epochs, options)).map((key) => [key.keyEpoch, key]));
    let end = current;
    while (end < current + epochs && wrapped.get(end)?.committeeEpoch === committeeEpoch) end++;
    if (end <= keyEpoch)
      throw actorError(
        wrapped.has(end) ? "actor/committee-epoch-mismatch" : "actor/epochs-not-wrapped",
        `epoch ${end}`,
      );
    await this.actor.acquireEpochAccess({ targetKeyEpoch: end - 1n, accountKeyId: await this.register() }, options);
  }
}
