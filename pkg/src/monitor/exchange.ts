/** Lets two clients find out whether their provider shows them one history. */
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import type { Use } from "../common/lazy.js";
import { TypedEventTarget } from "../common/typed-event-target.js";
import type { Verifier } from "../verify/audit-glue.js";
import { base64, invalid, unbase64 } from "../verify/bytes.js";
import { CHECKPOINT_PREFIX, objectBytes } from "../verify/objects.js";
import {
  chainReads,
  heldFile,
  inStreamOrder,
  type MonitorState,
  placeOf,
  type Receipt,
  toReceipt,
} from "./receipts.js";

/** The result of comparing a teammate's checkpoint with the history that this client verified. */
export interface Comparison {
  /**
   * - `agree`: the teammate's checkpoint is part of this client's history.
   * - `conflict`: the provider signed two histories.
   * - `behind`: this client has not reached the teammate's checkpoint. A `comparison` event follows when it does.
   * - `unknown`: this client kept no checkpoint from that part of the stream.
   */
  outcome: "agree" | "conflict" | "behind" | "unknown";
  message: string;
  /** For a conflict, its `evidence/…` code. */
  code: string | null;
  /** For a conflict, an audit file with both signed objects. */
  evidence: Uint8Array<ArrayBuffer> | null;
  /** Text for the teammate to compare in turn. */
  reply: string | null;
}

/** Options of `checkpointExchange`. Without `state`, a reload loses the remembered checkpoints. */
export interface ExchangeOptions {
  /** Keeps the newest checkpoints over a reload. */
  state?: MonitorState;
}

/** The events that a `CheckpointExchange` emits, by name. */
export interface ExchangeEvents {
  comparison: CustomEvent<Comparison>;
  /** Loading the verifier or using `state` failed. */
  error: CustomEvent<RemudaError>;
}

const KEPT = 8192;
const STORED = 64;
const STORE_EVERY_MS = 1000;
const MAX_PENDING = 64;
const MAX_TEXT_LENGTH = 4096;

const toText = (receipt: Receipt | undefined): string | null =>
  receipt ? CHECKPOINT_PREFIX + base64(receipt.bytes) : null;

/** Remembers the checkpoints that a client verifies. On a standard stream, append receipts take their place. */
export class CheckpointExchange extends TypedEventTarget<ExchangeEvents> {
  readonly #remuda: Remuda;
  readonly #use: Use<Verifier>;
  readonly #state: MonitorState | undefined;
  readonly #stateKey: string;
  readonly #closed = new AbortController();
  readonly #restored: Promise<void>;
  readonly #own = new Map<string, Receipt>();
  /** Teammates' checkpoints that this client has not reached. */
  #pending: Receipt[] = [];
  #latest: Receipt | undefined;
  #providerKey = "";
  #storeTimer: ReturnType<typeof setTimeout> | undefined;
  #stored: Promise<unknown> = Promise.resolve();

  /** @internal Use `checkpointExchange`. */
  constructor(remuda: Remuda, use: Use<Verifier>, { state }: ExchangeOptions) {
    super();
    [this.#remuda, this.#use, this.#state] = [remuda, use, state];
    this.#stateKey = `checkpoints-${remuda.session.streamId}`;
    this.#restored = this.#restore().catch(this.#report);
    const { signal } = this.#closed;
    remuda.addEventListener(
      "signed",
      ({ detail }) => this.#receive(detail.providerKey, detail.objects).catch(this.#report),
      { signal },
    );
    globalThis.addEventListener?.("pagehide", () => this.#store(), { signal });
  }

  /** The latest signed checkpoint as text, or null before the first. It holds no payload and no secret. */
  latest(options: Abortable = {}): Promise<string | null> {
    return this.#whenReady(() => toText(this.#latest), options);
  }

  /**
   * Compares a teammate's text with this client's history.
   *
   * @throws `client/invalid-argument` for other text; `verify/stream-mismatch`, `verify/context-mismatch` or `verify/signature`.
   */
  compare(text: string, options: Abortable = {}): Promise<Comparison> {
    return this.#whenReady((verifier) => {
      const start = typeof text === "string" && text.length <= MAX_TEXT_LENGTH ? text.indexOf(CHECKPOINT_PREFIX) : -1;
      if (start < 0)
        throw invalid(`a checkpoint is a short text that starts with "${CHECKPOINT_PREFIX}". Copy all of it`);
      // Mail and chat add quoting.
      const theirs = toReceipt(verifier, objectBytes(text.slice(start).replace(/[`>]/g, ""), "the checkpoint"));
      if (theirs.previous === undefined) throw invalid(`this is a ${theirs.kind}, not a checkpoint`);
      return this.#compare(verifier, theirs);
    }, options);
  }

  /** Stops listening, and stores the newest checkpoints. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#store();
    await this.#stored;
  }

  readonly #report = (thrown: unknown): void => {
    this.dispatchEvent(new CustomEvent("error", { detail: RemudaError.from(thrown) }));
  };

  #whenReady<T>(task: (verifier: Verifier) => T | Promise<T>, options?: Abortable): Promise<T> {
    return this.#use((verifier) => this.#restored.then(() => task(verifier)), options);
  }

  async #restore(): Promise<void> {
    const text = await this.#state?.get(this.#stateKey);
    if (!text) return;
    const { providerKey, receipts }: { providerKey: string; receipts: string[] } = JSON.parse(text);
    await this.#use((verifier) => this.#add(verifier, providerKey, receipts.map(unbase64)));
  }

  #store(): void {
    if (this.#storeTimer === undefined) return;
    clearTimeout(this.#storeTimer);
    this.#storeTimer = undefined;
    const receipts = this.#history()
      .slice(-STORED)
      .map(({ bytes }) => base64(bytes));
    const text = JSON.stringify({ version: 1, providerKey: this.#providerKey, receipts });
    this.#stored = this.#stored.then(() => this.#state?.set(this.#stateKey, text)).catch(this.#report);
  }

  #history(): Receipt[] {
    return [...this.#own.values()].sort(inStreamOrder);
  }

  #add(verifier: Verifier, providerKey: string, objects: readonly Uint8Array[]): void {
    this.#providerKey = providerKey;
    for (const bytes of objects) {
      const receipt = toReceipt(verifier, bytes);
      this.#own.set(receipt.digest, receipt);
      if (!this.#latest || receipt.order >= this.#latest.order) this.#latest = receipt;
    }
    if (this.#own.size < 2 * KEPT) return;
    for (const { digest } of this.#history().slice(0, -KEPT)) this.#own.delete(digest);
  }

  #receive(providerKey: string, objects: readonly Uint8Array[]): Promise<void> {
    return this.#whenReady(async (verifier) => {
      this.#add(verifier, providerKey, objects);
      if (this.#state && !this.#closed.signal.aborted)
        this.#storeTimer ??= setTimeout(() => this.#store(), STORE_EVERY_MS);
      const reached = this.#pending.filter((theirs) => !this.#isBehind(theirs));
      this.#pending = this.#pending.filter((theirs) => this.#isBehind(theirs));
      for (const theirs of reached) {
        await this.#compare(verifier, theirs).then(
          (detail) => this.dispatchEvent(new CustomEvent("comparison", { detail })),
          this.#report,
        );
      }
    });
  }

  #isBehind(theirs: Receipt): boolean {
    return !this.#latest || this.#latest.order < theirs.order;
  }

  async #compare(verifier: Verifier, theirs: Receipt): Promise<Comparison> {
    const { context, streamId, readChain } = this.#remuda.session;
    const nodes = readChain ? [readChain] : this.#remuda.session.nodes;
    const judge = ({ bytes }: Receipt): string | undefined =>
      verifier.checkEvidence(
        hexToBytes(context),
        hexToBytes(streamId),
        hexToBytes(`01${this.#providerKey}`),
        bytes,
        theirs.bytes,
      );
    const refusal = theirs.stream !== streamId ? "verify/stream-mismatch" : this.#latest && judge(theirs);
    if (refusal) {
      const meaning =
        "This text is not a checkpoint that your provider signed for this stream. Ask your teammate to copy it again.";
      throw new RemudaError({ code: refusal, remedy: "halt", meaning });
    }
    const history = this.#history();
    for (const own of history.filter((receipt) => mayConflict(receipt, theirs))) {
      const code = judge(own);
      if (!code?.startsWith("evidence/")) continue;
      const evidence = heldFile([own, theirs], await chainReads(verifier, nodes, [own, theirs], this.#providerKey));
      const message = `The provider signed two different histories at ${placeOf(theirs)}. Save the evidence: anyone can check it.`;
      return { outcome: "conflict", message, code, evidence, reply: toText(own) };
    }
    const answer = (outcome: Comparison["outcome"], message: string): Comparison => ({
      outcome,
      message,
      code: null,
      evidence: null,
      reply: toText(this.#latest),
    });
    const isOurs = history.some(({ digest, previous }) => digest === theirs.digest || previous === theirs.digest);
    if (isOurs) return answer("agree", `You both see the same history up to ${placeOf(theirs)}.`);
    if (!this.#isBehind(theirs)) {
      return answer(
        "unknown",
        "You have no checkpoint from that part of the history. Send your teammate yours, or ask for a newer one.",
      );
    }
    this.#pending = [...this.#pending.filter(({ digest }) => digest !== theirs.digest), theirs].slice(-MAX_PENDING);
    return answer(
      "behind",
      "Your teammate is ahead of you. The comparison finishes when you catch up. If you do not, send them your checkpoint.",
    );
  }
}

/** Spares two signature checks for each pair that cannot conflict. The verifier decides about the others. */
function mayConflict(a: Receipt, b: Receipt): boolean {
  if (a.previous === b.previous || (a.height === b.height && a.block !== b.block)) return true;
  if (a.kind === "transition" || b.kind === "transition") return true;
  if (a.lane !== undefined && a.lane === b.lane && a.previous_in_lane === b.previous_in_lane) return true;
  return (
    a.epoch === b.epoch && BigInt(a.first ?? 0) <= BigInt(b.last ?? 0) && BigInt(b.first ?? 0) <= BigInt(a.last ?? 0)
  );
}
