import type {
  Batch,
  Checkpoint,
  FollowedEvent,
  Heads,
  HeadsQuery,
  Permissions,
  PlaceKey,
} from "../cbqs/store/types.js";
import type { SubscriptionSpec } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { randomId } from "../common/hex.js";
import { NEVER, placeKey } from "../common/place.js";
import { documentError } from "../documents/error.js";
import { type Bundle, getBundle, REPLAY_RECORDS } from "./bundle.js";
import type { Document } from "./document.js";
import type { Hub } from "./hub.js";
import type { Replica } from "./replica.js";
import { isRewritten, isRolledBack, replaces } from "./rollback.js";
import { Alarm, inParallel, serialized } from "./scheduling.js";
import { Tail } from "./tail.js";

/** A checkpoint carries a proof for each subscribed lane. Above this many, the whole stream is usually smaller. */
const MANY_LANES = 32;
/** How long a closed document's lane stays subscribed. */
const LINGER_MS = 2_000;

interface Subscription {
  id: string;
  /** Null for the whole stream. */
  lanes: Set<string> | null;
  /** The end of its last batch, or the place that it started from. */
  place: PlaceKey;
  /** The checkpoint that it started from, until a batch has confirmed that. */
  cursor: Checkpoint | null;
  /** False while it has no checkpoint. It then started at the head, which may not be `place`. */
  isAnchored: boolean;
  /** Whether the head was still `place` after it went live. */
  isConfirmed: boolean;
  /** Undefined until a status lists it. */
  isLive?: boolean;
}

/** One verified subscription and one tail, shared by up to 512 documents, for the length of one connection. */
export class Follower {
  readonly documents = new Set<Document>();
  readonly #tail: Tail;
  readonly #alarm: Alarm;
  #subscription: Subscription | null = null;
  /** True from before the first session opens until the first subscription ends or goes live. */
  #isEarly: boolean;
  #heads: Heads | null = null;
  /** The code that ended the last subscription. */
  #refusal = "";
  /** Whether the provider has failed to answer the route `open` in this connection. Earlier releases lack it. */
  #lacksBundles = false;
  /** A provider is restored between connections, so a second mismatch in one connection is a false proof. */
  readonly #rolledBack = new WeakSet<Document>();
  /** The replicas whose last batch was compared with the provider's in this connection. */
  readonly #compared = new WeakSet<Replica>();

  constructor(
    private readonly hub: Hub,
    private readonly signal: AbortSignal,
  ) {
    this.#isEarly = !hub.isOpen;
    this.#tail = new Tail(hub.remuda, this.documents, signal);
    this.#alarm = new Alarm(signal, this.wake);
    signal.addEventListener("abort", () => this.#unsubscribe());
  }

  remove(document: Document): void {
    if (this.documents.delete(document)) this.#alarm.within(this.documents.size > 0 ? LINGER_MS : 0);
  }

  readonly wake = serialized(async () => {
    try {
      await abortable({ signal: this.signal }, () => this.#reconcile());
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (this.signal.aborted || (!this.hub.isOpen && error.code === "client/no-session")) return;
      for (const { history } of this.documents) if (!history.synced) history.fail(error);
    }
    this.#evaluate();
  });

  onBatch(batch: FollowedEvent): void {
    const subscription = this.#subscription;
    if (batch.key !== subscription?.id) return;
    const { end, firstSequence } = batch;
    const startOfEpoch = Number(end.brokerEpoch) === this.#heads?.epoch ? subscription.place : NEVER;
    const after = batch.after ?? (firstSequence > 0n ? placeKey(end.brokerEpoch, firstSequence - 1n) : startOfEpoch);
    subscription.place = end.place;
    subscription.isAnchored = true;
    subscription.cursor = null;
    for (const document of this.documents) if (replaces(batch, document.replica.end)) this.#rollBack(document);
    const byLane = new Map<string, Batch["records"]>([...this.documents].map(({ lane }) => [lane, []]));
    for (const record of batch.records) byLane.get(record.lane)?.push(record);
    for (const { lane, history } of this.#followed())
      history.follow({ ...batch, records: byLane.get(lane) ?? [] }, after);
    if ([...this.documents].some((document) => this.#isStale(document))) this.wake();
    this.#evaluate();
  }

  onStatus(): void {
    // Nothing can be verified before the client's first chain read. A status follows that read.
    if (!this.hub.isOpen) this.wake();
    const subscription = this.#subscription;
    const status = this.hub.remuda.status.subscriptions.find(({ key }) => key === subscription?.id);
    if (!status && subscription?.isLive !== undefined) {
      // It ended with this tab's previous worker.
      this.#restart();
      this.wake();
    }
    if (!subscription || !status) return;
    if (status.state === "failed" && status.failure) {
      this.#failed(RemudaError.fromFailure(status.failure));
      return;
    }
    const isLive = status.state === "live" || status.state === "stalled";
    const wasLive = subscription.isLive ?? false;
    subscription.isLive = isLive;
    if (isLive === wasLive) return;
    subscription.isConfirmed = this.#isEarly = false;
    for (const { history } of this.documents) {
      if (isLive) history.retryAtMs = 0;
      else history.reset();
    }
    this.#evaluate();
    this.wake();
  }

  #followed(): Document[] {
    const lanes = this.#subscription?.lanes;
    return [...this.documents].filter(({ lane }) => lanes === null || lanes?.has(lane));
  }

  #isStale({ history, replica }: Document): boolean {
    // A key may still be on its way while the first session opens, so a retry would only hasten the report.
    if (history.problem) return this.hub.isOpen && history.retryAtMs <= performance.now();
    return history.target === null || history.acceptsGap || replica.place < (this.#subscription?.place ?? "");
  }

  #evaluate(): void {
    const subscription = this.#subscription;
    // A subscription from a checkpoint misses nothing, so a document need not wait for the first session.
    const isFollowing = subscription?.isAnchored
      ? subscription.isLive || this.#isEarly || !this.hub.isOpen
      : subscription?.isLive && subscription.isConfirmed;
    for (const document of this.#followed()) {
      if (isFollowing) document.history.evaluate();
      document.changed();
    }
    for (const { history } of this.documents)
      if (history.problem && this.hub.isOpen) this.#alarm.within(Math.max(0, history.retryAtMs - performance.now()));
  }

  async #reconcile(): Promise<void> {
    const { hub, signal } = this;
    const { lanes, canAppend } = await this.#permissions();
    const granted = lanes && new Set(lanes);
    hub.canAppend = canAppend;
    for (const document of this.documents) {
      const meaning = `The grant does not cover the document's lane ${document.lane}.`;
      if (granted?.has(document.lane) === false)
        hub.detach(document, new RemudaError({ code: "provider/lane-scope-denied", remedy: "fix-request", meaning }));
    }
    const isWide = !granted && this.documents.size > MANY_LANES;
    this.#tail.update(isWide, granted);
    await this.#confirm();
    const stale = [...this.documents].filter((document) => this.#isStale(document));
    const early = stale.filter(({ early }) => early);
    await Promise.all([
      ...early.map(async (document) => this.#catchUp([document], await this.#takeEarly(document))),
      this.#catchUp(stale.filter((document) => !early.includes(document))),
    ]);
    signal.throwIfAborted();
    await this.#subscribe(isWide);
  }

  /** A lane outside the grant first tries one renewal, because the user may have been invited since. */
  async #permissions(): Promise<Permissions> {
    const { remuda } = this.hub;
    const { signal } = this;
    const known = await remuda.worker.call("permissions", [], signal);
    const granted = known.lanes && new Set(known.lanes);
    if (!remuda.setup.options.renewsGrant || ![...this.documents].some(({ lane }) => granted?.has(lane) === false))
      return known;
    await remuda.renew({ signal });
    return remuda.worker.call("permissions", [], signal);
  }

  /** No cursor names the start of an epoch. A subscription from the head is good only if the head did not move meanwhile. */
  async #confirm(): Promise<void> {
    const subscription = this.#subscription;
    if (!subscription?.isLive || subscription.isAnchored || subscription.isConfirmed || !this.#heads) return;
    const { checkpoint } = await this.hub.remuda.worker.call("heads", [{ lanes: [] }], this.signal);
    subscription.isConfirmed = (checkpoint?.place ?? "") === subscription.place;
    if (!subscription.isConfirmed && !subscription.isAnchored) this.#restart();
  }

  #takeEarly(document: Document): Promise<Bundle | null> | undefined {
    const { early, replica } = document;
    document.early = null;
    return early?.(this.hub.remuda, replica);
  }

  /** Asks for the heads of `query`, and for the content of `wanted`. */
  async #bundle(query: HeadsQuery, wanted: Document[]): Promise<Bundle | null> {
    if (wanted.length === 0 || this.#lacksBundles) return null;
    const open = wanted.map(({ lane, replica }) => ({ lane, after: replica.place }));
    const named = new Set(open.map(({ lane }) => lane));
    const others = (lanes: string[] = []): string[] => lanes.filter((lane) => !named.has(lane));
    const bundle = await getBundle(
      (body) => this.hub.remuda.worker.call("getBundle", [body], this.signal),
      { ...query, lanes: others(query.lanes), documents: others(query.documents) },
      open,
    );
    this.#lacksBundles = !bundle;
    return bundle;
  }

  async #catchUp(stale: Document[], early?: Bundle | null): Promise<void> {
    if (stale.length === 0) return;
    const { hub, signal } = this;
    const known = new Map(
      stale.map((document) => [document, { end: document.replica.end, last: document.replica.last }]),
    );
    const query = {
      lanes: stale.map(({ lane }) => lane),
      documents: stale.filter(({ options }) => !options.snapshots).map(({ lane }) => lane),
      replay: REPLAY_RECORDS,
      epoch: Math.min(...stale.map(({ epoch }) => epoch ?? Infinity)),
    };
    // A retry decides from the heads whether it downloads anything again.
    const wanted = stale.filter(({ history, options }) => !history.problem && !options.snapshots);
    const bundle = early ?? (await this.#bundle(query, wanted));
    const heads = await hub.remuda.worker.call("heads", [query, bundle?.heads], signal).catch((thrown: unknown) => {
      signal.throwIfAborted();
      // Edits still flow without the store, but nothing shows that the document is complete.
      for (const { history } of stale.filter((document) => this.documents.has(document))) {
        history.target = NEVER;
        history.fail(RemudaError.from(thrown));
      }
    });
    if (!heads) return;
    if (!this.#heads && !this.#subscription?.isAnchored) this.#unsubscribe();
    this.#heads = heads;
    hub.noteGeneration(heads.generation);
    await inParallel(stale, async (document) => {
      if (signal.aborted || !this.documents.has(document)) return;
      for (const item of heads.transitions)
        if (item.toEpoch > (document.epoch ?? Infinity)) document.observer?.transition(item);
      document.epoch = heads.epoch;
      try {
        if (await this.#hasLost(document, heads, known.get(document) ?? document.replica)) this.#rollBack(document);
      } catch (thrown) {
        if (signal.aborted || !document.isAttached) return;
        document.history.target = NEVER;
        return document.history.fail(RemudaError.from(thrown));
      }
      await document.history.catchUp(hub, heads, signal, bundle?.contents[wanted.indexOf(document)]);
      if (!document.isAttached) document.history.reset();
    });
  }

  async #hasLost(
    { lane, replica, history }: Document,
    heads: Heads,
    known: Pick<Replica, "end" | "last">,
  ): Promise<boolean> {
    const head = heads.lanes.find((entry) => entry.lane === lane);
    if (isRolledBack(heads, head, known)) return true;
    // A replay compares checkpoints. Among many documents, one whose last batch is in its place costs no request.
    const isReplayed = !history.problem && replica.place >= heads.replayFrom;
    const isUnchanged = head?.last === known.last && this.documents.size > MANY_LANES;
    if (isReplayed || isUnchanged || this.#compared.has(replica)) return false;
    const hasLost = await isRewritten(this.hub.remuda, lane, replica);
    this.#compared.add(replica);
    return hasLost;
  }

  #rollBack(document: Document): void {
    this.#rolledBack.add(document);
    document.rebase();
    document.report(documentError("client/stream-rolled-back"));
  }

  /** Opens another subscription if the lanes have changed, or if a document needs an earlier start. */
  async #subscribe(isWide: boolean): Promise<void> {
    const [current, heads] = [this.#subscription, this.#heads];
    const ready = [...this.documents].filter(({ history }) => history.target !== null);
    if (ready.length === 0) return this.documents.size === 0 ? this.#unsubscribe() : undefined;
    const starts = ready
      .filter(({ history, replica }) => (heads ? !history.problem : replica.end && !this.#refusal))
      .map(({ replica }) => replica)
      .sort((one, other) => (one.place < other.place ? -1 : 1));
    const start: Checkpoint | null = starts[0] ? starts[0].end : (heads?.checkpoint ?? null);
    const place = start?.place ?? "";
    const lanes = isWide ? null : new Set(ready.map(({ lane }) => lane));
    const hasLanes =
      current?.lanes?.size === lanes?.size && [...(lanes ?? [])].every((lane) => current?.lanes?.has(lane));
    if (current && hasLanes && (starts.length === 0 || current.place <= place)) return;
    this.#unsubscribe();
    // The provider accepts no cursor from before the previous epoch (CIP-39 §12.2.2), and none without REPLAY.
    const after =
      start && start.brokerEpoch + 1n >= (heads?.epoch ?? 0) && this.#refusal !== "provider/verb-denied" ? start : null;
    const id = randomId();
    const spec: SubscriptionSpec = lanes
      ? { lanes: [...lanes], verification: "scoped-proofs" }
      : { lanes: "all", verification: "full-stream" };
    this.#subscription = { id, lanes, place, cursor: after, isAnchored: after !== null, isConfirmed: false };
    this.#evaluate();
    await this.hub.remuda.worker.call("subscribe", [{ ...spec, id, after }]);
  }

  #unsubscribe(): void {
    const { hub } = this;
    if (this.#subscription && hub.remuda.status.connection !== "closed")
      hub.remuda.worker.call("unsubscribe", [this.#subscription.id]).catch((thrown: unknown) => hub.report(thrown));
    if (this.#subscription) this.#isEarly = false;
    this.#subscription = null;
  }

  #restart(): void {
    this.#unsubscribe();
    for (const { history } of this.documents) history.reset();
  }

  #failed(error: RemudaError): void {
    const followed = this.#followed();
    const cursor = error.code === "verify/checkpoint-predecessor" && this.#subscription?.cursor?.checkpoint;
    const forked = followed.filter(
      (document) => document.replica.end?.checkpoint === cursor && !this.#rolledBack.has(document),
    );
    if (forked.length > 0) {
      for (const document of forked) this.#rollBack(document);
      this.#restart();
      this.wake();
      return;
    }
    // Retention, a restart or a narrower grant can overtake the answer that the cursor was chosen by.
    const isOutdated = /cursor-too-old|-denied/.test(error.code);
    const mayPass = isOutdated || ["retry", "re-enter-at-boundary"].includes(error.remedy);
    this.#refusal = error.code;
    this.#restart();
    for (const document of followed) {
      if (mayPass) document.history.fail(error, !isOutdated);
      else this.hub.detach(document, error);
    }
    this.wake();
  }
}
