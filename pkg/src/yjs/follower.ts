import { MAX_PROOF_LANES_PER_SUBSCRIPTION } from "../cbqs/limits.js";
import { checkpointItem, claimItem } from "../cbqs/store/audit-items.js";
import type { Batch, Checkpoint, FollowedEvent, Heads, PlaceKey } from "../cbqs/store/types.js";
import type { SubscriptionSpec } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { randomId } from "../common/hex.js";
import { NEVER, placeKey } from "../common/place.js";
import { Alarm, endsWithin, serialized } from "../common/scheduling.js";
import { documentError } from "../documents/error.js";
import { CatchUps, MANY_LANES } from "./catch-ups.js";
import type { Link, Links } from "./link.js";
import { replaces } from "./rollback.js";
import { Roster } from "./roster.js";
import { Tail } from "./tail.js";

/** How long a closed document's lane stays subscribed. */
const LINGER_MS = 2_000;
/** How long a catch-up may hold up other documents. Those that open within it share the next request and subscription. */
const PATIENCE_MS = 500;
/** The longest time between the end of a catch-up and its subscription. */
const MAX_WAIT_MS = 8_000;
/** These failures say that the provider's history lacks the checkpoint that a subscription started from. */
const FORKS = ["verify/checkpoint-predecessor", "verify/transition-checkpoint", "provider/not-checkpoint-boundary"];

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

/** Refusals of a subscription whose position or rights are no longer current. */
const OUTDATED = [
  "provider/cursor-too-old",
  "provider/verb-denied",
  "provider/lane-scope-denied",
  "admission/verb-denied",
  "admission/lane-scope-denied",
];

/** One verified subscription and one tail, shared by many documents, for the length of one connection. */
export class Follower {
  readonly links = new Set<Link>();
  readonly #roster = new Roster();
  readonly #tail: Tail;
  readonly #catchUps: CatchUps;
  readonly #alarm: Alarm;
  #subscription: Subscription | null = null;
  /** True from before the first session opens until the first subscription ends or goes live. */
  #isEarly: boolean;
  #heads: Heads | null = null;
  /** The code that ended the last subscription. */
  #refusal = "";
  /** A provider is restored between connections, so a second mismatch in one connection is a false proof. */
  readonly #rolledBack = new WeakSet<Link>();
  #rollback: Promise<RemudaError> | undefined;

  constructor(
    private readonly hub: Links,
    private readonly signal: AbortSignal,
  ) {
    this.#isEarly = !hub.isOpen;
    this.#tail = new Tail(hub.remuda, this.links, signal);
    this.#catchUps = new CatchUps(hub, this.links, this.#rollBack, this.#takeHeads, signal);
    this.#alarm = new Alarm(signal, this.wake);
    signal.addEventListener("abort", () => this.#unsubscribe());
    hub.remuda.addEventListener("status", () => this.#onStatus(), { signal });
    hub.remuda.addEventListener("followed", (event) => this.#onBatch((event as CustomEvent).detail), { signal });
  }

  /** The most documents. A subscription to the whole stream serves any number. */
  get capacity(): number {
    return this.hub.permissions?.lanes ? MAX_PROOF_LANES_PER_SUBSCRIPTION : Infinity;
  }

  add(link: Link): void {
    this.links.add(link);
    this.#roster.add(link);
    this.wake();
  }

  remove(link: Link): void {
    this.#catchUps.outdate(link);
    this.#roster.delete(link);
    if (this.links.delete(link)) this.#alarm.within(this.links.size > 0 ? LINGER_MS : 0);
  }

  readonly wake = serialized(() => this.#attempt(() => this.#reconcile()));

  #onBatch(batch: FollowedEvent): void {
    const subscription = this.#subscription;
    if (batch.key !== subscription?.id) return;
    const { end, firstSequence, erasedLanes } = batch;
    // With `keepUnsentEdits`, the client first looks for the stored edits of all tabs.
    if (erasedLanes.length > 0 && !this.hub.remuda.session.keepsUnsentEdits) this.hub.erase(new Set(erasedLanes));
    const startOfEpoch = Number(end.brokerEpoch) === this.#heads?.epoch ? subscription.place : NEVER;
    const after = batch.after ?? (firstSequence > 0n ? placeKey(end.brokerEpoch, firstSequence - 1n) : startOfEpoch);
    subscription.place = end.place;
    subscription.isAnchored = true;
    subscription.cursor = null;
    const links = this.#roster.take(batch, this.#isFollowed);
    for (const link of links) if (replaces(batch, link.replica.end)) this.#rollBack(link, { checkpoint: end });
    const byLane = new Map<string, Batch["records"]>(links.map(({ lane }) => [lane, []]));
    for (const record of batch.records) byLane.get(record.lane)?.push(record);
    for (const { lane, history } of links.filter(this.#isFollowed))
      history.follow({ ...batch, records: byLane.get(lane) ?? [] }, after);
    this.#wakeIfStale(links);
    this.#evaluate(links);
  }

  #onStatus(): void {
    // Nothing can be verified before the client's first chain read. A status follows that read.
    if (!this.hub.isOpen) this.wake();
    const subscription = this.#subscription;
    const status = this.hub.remuda.status.subscriptions.find(({ key }) => key === subscription?.id);
    // It may have ended with this tab's previous worker.
    if (!status && subscription?.isLive !== undefined) this.#restart();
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
    for (const { document } of this.links) document.apply(isLive ? "hurry" : "interrupt");
    this.#evaluate();
    this.wake();
  }

  readonly #isFollowed = ({ lane }: Link): boolean =>
    this.#subscription?.lanes?.has(lane) ?? this.#subscription !== null;

  #isStale(link: Link): boolean {
    const { target, setback = {} } = link.document.state;
    if (this.#catchUps.has(link)) return false;
    // A key may still be on its way while the first session opens, so a retry would only hasten the report.
    if (setback.problem) return this.hub.isOpen && (setback.retryAtMs ?? 0) <= performance.now();
    return target === undefined || setback.acceptsGap || link.replica.place < (this.#subscription?.place ?? "");
  }

  #wakeIfStale(links = [...this.links]): void {
    if (links.some((link) => this.#isStale(link))) this.wake();
  }

  #evaluate(links = [...this.links]): void {
    const subscription = this.#subscription;
    // A subscription from a checkpoint misses nothing, so a document need not wait for the first session.
    const isFollowing = subscription?.isAnchored
      ? subscription.isLive || this.#isEarly || !this.hub.isOpen
      : subscription?.isLive && subscription.isConfirmed;
    for (const link of links.filter(this.#isFollowed)) {
      if (isFollowing) link.history.evaluate();
      link.document.changed();
    }
    for (const link of links) {
      const { problem, retryAtMs = 0 } = link.document.state.setback ?? {};
      if (problem && this.hub.isOpen && !this.#catchUps.has(link))
        this.#alarm.within(Math.max(0, retryAtMs - performance.now()));
    }
  }

  /** A failure of `step` fails the documents that are not synced. */
  async #attempt(step: () => Promise<void>): Promise<void> {
    try {
      await abortable({ signal: this.signal }, step);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (this.signal.aborted || (!this.hub.isOpen && error.code === "client/no-session")) return;
      for (const { document } of this.links) if (!document.isSynced) document.miss(error);
    }
    this.#evaluate();
  }

  async #reconcile(): Promise<void> {
    const { hub, signal } = this;
    let granted = await hub.readPermissions(signal);
    const denied = (): Link[] => [...this.links].filter(({ lane }) => granted?.has(lane) === false);
    // The user may have been invited since the grant was issued.
    if (hub.remuda.session.renewsGrant && denied().length > 0) {
      await hub.remuda.renew({ signal });
      granted = await hub.readPermissions(signal);
    }
    for (const link of denied()) {
      const meaning = `The grant does not cover the document's lane ${link.lane}. In \`authorize\`, its name belongs in \`documents\`, not in \`lanes\`.`;
      hub.detach(link, new RemudaError({ code: "provider/lane-scope-denied", remedy: "fix-request", meaning }));
    }
    for (const link of [...this.links].slice(this.capacity)) {
      this.remove(link);
      hub.follow(link);
    }
    this.#tail.update(!granted && this.links.size > MANY_LANES, granted);
    await this.#confirm();
    const stale = [...this.links].filter((link) => this.#isStale(link));
    const catchUp = abortable({ signal: this.signal }, () => this.#catchUps.run(stale));
    await this.#subscribeAfter(catchUp, stale, PATIENCE_MS);
  }

  /**
   * Subscribes when `catchUp` has ended, or after `waitMs` for those of its `documents` that are finished by then.
   * It then continues in the background. The wait doubles, because each new subscription may replay the same batches.
   */
  async #subscribeAfter(catchUp: Promise<void>, links: Link[], waitMs: number): Promise<void> {
    const hasEnded = await endsWithin(catchUp, waitMs);
    this.signal.throwIfAborted();
    const nextMs = Math.min(2 * waitMs, MAX_WAIT_MS);
    if (!hasEnded) void this.#attempt(() => this.#subscribeAfter(catchUp, links, nextMs));
    this.#catchUps.release(links);
    await this.#subscribe();
    // A document may have become stale while its catch-up hid that.
    this.#wakeIfStale();
  }

  /** No cursor names the start of an epoch. A subscription from the head is good only if the head did not move meanwhile. */
  async #confirm(): Promise<void> {
    const subscription = this.#subscription;
    if (!subscription?.isLive || subscription.isAnchored || subscription.isConfirmed || !this.#heads) return;
    const { checkpoint } = await this.hub.archive.heads({ lanes: [] }, undefined, this.signal);
    subscription.isConfirmed = (checkpoint?.place ?? "") === subscription.place;
    if (subscription === this.#subscription && !subscription.isConfirmed && !subscription.isAnchored) this.#restart();
  }

  readonly #takeHeads = (heads: Heads): void => {
    if (!this.#heads && !this.#subscription?.isAnchored) this.#unsubscribe();
    this.#heads = heads;
    this.hub.noteGeneration(heads.generation);
  };

  /** `theirs` is the latest that the provider has signed. One file of evidence serves all documents of a connection. */
  readonly #rollBack = (link: Link, theirs: Pick<Heads, "checkpoint" | "claim"> | null): void => {
    const { lane, replica } = link;
    const [{ end }, error] = [replica, documentError("client/stream-rolled-back")];
    const { checkpoint, claim } = theirs ?? {};
    this.#rolledBack.add(link);
    link.history.rebase();
    if (end) {
      const items = [checkpointItem(end), checkpoint ? checkpointItem(checkpoint) : [], claim ? claimItem(claim) : []];
      this.#rollback ??= this.hub.archive.withEvidence(error, items.flat(), [lane, end.place]);
    }
    void Promise.resolve(this.#rollback ?? error).then((it) => link.document.report(it));
  };

  /** Opens another subscription if the lanes have changed, or if a document needs an earlier start. */
  async #subscribe(): Promise<void> {
    const [current, heads] = [this.#subscription, this.#heads];
    // A document that is catching up neither adds nor removes a lane, and its place is outdated.
    const ready = [...this.links].filter((it) => it.document.state.target !== undefined && !this.#catchUps.has(it));
    const retained = [...this.links].filter(this.#isFollowed).filter((link) => this.#catchUps.has(link));
    if (ready.length === 0) return this.links.size === 0 ? this.#unsubscribe() : undefined;
    const starts = ready
      .filter(({ document, replica }) => (heads ? !document.state.setback?.problem : replica.end && !this.#refusal))
      .map(({ replica }) => replica)
      .sort((one, other) => (one.place < other.place ? -1 : 1));
    const start: Checkpoint | null = starts[0] ? starts[0].end : (heads?.checkpoint ?? null);
    const place = start?.place ?? "";
    const lanes = this.#tail.lanes === "all" ? null : new Set([...ready, ...retained].map(({ lane }) => lane));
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
    await this.hub.archive.follow({ ...spec, id, after });
  }

  #unsubscribe(): void {
    const { hub } = this;
    if (this.#subscription && hub.remuda.status.connection !== "closed")
      hub.archive.unfollow(this.#subscription.id).catch((thrown: unknown) => hub.report(thrown));
    if (this.#subscription) this.#isEarly = false;
    this.#subscription = null;
    this.#roster.wakeAll();
  }

  #restart(): void {
    this.#unsubscribe();
    for (const { document } of this.links) document.apply("interrupt");
    this.wake();
  }

  #failed(error: RemudaError): void {
    const followed = [...this.links].filter(this.#isFollowed);
    const cursor = FORKS.includes(error.code) && this.#subscription?.cursor?.checkpoint;
    const forked = followed.filter((link) => link.replica.end?.checkpoint === cursor && !this.#rolledBack.has(link));
    if (forked.length > 0) {
      for (const link of forked) this.#rollBack(link, this.#heads);
      this.#restart();
      return;
    }
    // Retention, a restart or a narrower grant can overtake the answer that the cursor was chosen by.
    const isOutdated = hasCode(error, OUTDATED);
    // The limit passes when other subscriptions close.
    const isAtLimit = error.code === "provider/subscription-limit-exceeded";
    const mayPass = isOutdated || isAtLimit || ["retry", "re-enter-at-boundary"].includes(error.remedy);
    this.#refusal = error.code;
    this.#restart();
    for (const link of followed) {
      if (mayPass) link.document.miss(error, !isOutdated);
      else this.hub.detach(link, error);
    }
  }
}
