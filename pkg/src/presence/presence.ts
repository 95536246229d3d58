import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, toHex, toOptions } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { allowProxy } from "../common/proxy.js";
import { Announcer } from "./announcer.js";
import { decode, toJson } from "./codec.js";
import { type Changes, Poller, type StreamFacts, type Watcher } from "./poller.js";

/** How long the last known peers stay listed during an outage. */
const OUTAGE_MS = 10_000;
/** A shorter failure, such as the renewal of a grant, is not shown. */
const QUIET_MS = 1_000;
const MAX_PEERS = 256;

/** Another participant in a lane. Each tab, and each call of `presence`, is a peer of its own. */
export interface Peer<State = unknown> {
  /** Unique in the lane, and the same until the peer leaves. */
  readonly id: string;
  /** The Ed25519 key of the peer's grant, as 64 hex digits. The provider has checked the peer's signature. */
  readonly holderKey: string;
  /** On a stream with `authors`: the user who is certified to hold `holderKey`, or null. */
  readonly author?: string | null;
  /** The JSON value that the peer set. The peer chose it, so check it before use. */
  readonly state: State;
}

/** Options of `presence`. */
export interface PresenceOptions<State = unknown> {
  /** The lane's name or id. The lane need not exist. */
  lane: string;
  /** The first state. Without one, this peer watches and is not listed. */
  state?: State | null | undefined;
  /** Leaves the lane when it is aborted. */
  signal?: AbortSignal | undefined;
}

/**
 * Joins the presence of a lane in the background, on a stream of either class. It reconnects by itself.
 * It needs `CONSUME` for the lane, so a viewer is listed too. Refusals and outages appear in `error`.
 *
 * Throws `client/invalid-argument`, `client/presence-full` beyond 64 lanes of one client, or the reason of `signal`.
 */
export function presence<State = unknown>(remuda: Remuda, options: PresenceOptions<State>): Presence<State> {
  return new Presence(remuda, options);
}

/** The peers of one lane. It emits `change` when `peers`, `isConnected` or `error` changes. Made by `presence`. */
export class Presence<State = unknown> extends EventTarget implements AsyncDisposable {
  readonly #port: Port<"holders"> | undefined;
  readonly #poller: Poller;
  readonly #announcer: Announcer;
  readonly #watcher: Watcher;
  readonly #end = new AbortController();
  readonly #known = new Map<string, Peer<State>>();
  #lane: string | null = null;
  #version: number | null = null;
  #peers: readonly Peer<State>[] = [];
  #state: State | null = null;
  #isConnected = false;
  #error: RemudaError | null = null;
  #failingSinceMs: number | null = null;
  #leaving: Promise<void> | null = null;

  /** @internal Use `presence`. */
  constructor(remuda: Remuda, options: PresenceOptions<State>, poller?: Poller) {
    super();
    allowProxy(this);
    if (!remuda?.session) throw invalid("remuda", "the result of `await connect(…)`", remuda);
    const { lane, state = null, signal } = toOptions(options);
    remuda.checkLane(lane);
    signal?.throwIfAborted();
    this.#port = remuda.session.authors && remuda.port;
    this.#poller = poller ?? Poller.of(remuda);
    this.#announcer = new Announcer(this.#poller, () => this.#end.signal.aborted || this.#emit());
    this.set(state);
    this.#watcher = {
      cursor: async () => {
        this.#lane ??= toHex(await remuda.lane(lane));
        return { lane: this.#lane, session: this.#announcer.session, version: this.#version };
      },
      take: (changes, stream) => this.#take(changes, stream),
      fail: (error) => this.#fail(error),
      end: (error) => void this.#leave(error.code === "client/closed" ? null : error),
    };
    this.#poller.add(this.#watcher);
    signal?.addEventListener("abort", () => void this.leave(), { signal: this.#end.signal });
  }

  /** The other peers that have set a state. Each change makes a new array. It is empty after ten seconds of an outage. */
  get peers(): readonly Peer<State>[] {
    return this.#peers;
  }

  /** This peer's own state, as it was last set. */
  get state(): State | null {
    return this.#state;
  }

  /** Whether the relay answers, so that `peers` is current. */
  get isConnected(): boolean {
    // Sending the own state can notice an outage before the poll does.
    return this.#isConnected && this.error?.code !== "client/presence-unreachable";
  }

  /**
   * Why the peers are unknown or the state has not arrived: a `client/presence-…` code or `encryption/no-key`, which
   * clear by themselves once the cause is gone, or the error that halted the client.
   */
  get error(): RemudaError | null {
    return this.#error ?? (this.#end.signal.aborted ? null : this.#announcer.error);
  }

  /**
   * Replaces this peer's state, or hides the peer with null. At most 20 states a second are sent, and the latest always is.
   * It does nothing after `leave`. Throws `client/invalid-argument` unless the state is at most 2,048 bytes of JSON.
   */
  set(state: State | null): void {
    const json = toJson(state);
    if (this.#end.signal.aborted) return;
    this.#state = state;
    this.#announcer.set(json);
  }

  /**
   * Removes this peer and stops watching. Closing the client does the same.
   * It rejects only with the reason of `signal`. If the relay cannot be told, `error` has the cause and the peer expires within 30 seconds.
   */
  leave(options: Abortable = {}): Promise<void> {
    const leaving = this.#leave(null);
    return abortable(options, () => leaving);
  }

  /** `await using room = presence(…)` leaves it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  #leave(error: RemudaError | null): Promise<void> {
    if (this.#leaving) return this.#leaving;
    this.#end.abort();
    this.#leaving = this.#announcer.leave().catch((thrown: unknown) => {
      this.#error ??= RemudaError.from(thrown);
    });
    this.#poller.remove(this.#watcher);
    this.#known.clear();
    this.#show(false, error);
    return this.#leaving;
  }

  async #take(changes: Changes, facts: StreamFacts): Promise<void> {
    const [lane, { keys }] = [this.#lane as string, this.#poller];
    const stream = { ...facts, encrypted: facts.encrypted || keys.isEncrypted };
    if (stream.encrypted) await keys.require(stream.generation);
    const claims = new Map<Peer<State | null>, { certificateId: string; key: string }>();
    const open = async ({ id, generation, state }: Changes["changed"][number]): Promise<Peer<State | null>> => {
      // A new device may lack an earlier key. The peer sends its state again under the current one.
      const key = stream.encrypted ? await keys.find(generation) : null;
      const content = key === undefined ? null : await decode(state, key, lane, id);
      const peer = { id, holderKey: id.slice(0, 64), state: (content?.state ?? null) as State | null };
      if (!this.#port) return peer;
      const named = { ...peer, author: null };
      if (content?.certificateId) claims.set(named, { certificateId: content.certificateId, key: peer.holderKey });
      return named;
    };
    const changed = await Promise.all(changes.changed.map(open));
    const users = claims.size > 0 ? await this.#port?.call("holders", [[...claims.values()]]) : [];
    for (const [index, peer] of [...claims.keys()].entries()) Object.assign(peer, { author: users?.[index] ?? null });
    if (this.#end.signal.aborted) return;
    for (const id of this.#known.keys()) if (changes.present?.includes(id) === false) this.#known.delete(id);
    for (const peer of changed) {
      const known = this.#known.get(peer.id);
      if (peer.state === null) this.#known.delete(peer.id);
      else if (known ? JSON.stringify(known) !== JSON.stringify(peer) : this.#known.size < MAX_PEERS)
        this.#known.set(peer.id, peer as Peer<State>);
    }
    [this.#version, this.#failingSinceMs] = [changes.version, null];
    this.#announcer.take(lane, changes, stream);
    this.#show(true, null);
  }

  #fail(error: RemudaError): void {
    if (this.#end.signal.aborted) return;
    // Without a version, the next poll is answered at once and in full.
    this.#version = null;
    this.#failingSinceMs ??= performance.now();
    const failingMs = performance.now() - this.#failingSinceMs;
    if (error.remedy === "retry" && failingMs < QUIET_MS) return;
    if (error.remedy !== "retry" || failingMs > OUTAGE_MS) this.#known.clear();
    this.#show(false, error.code === this.#error?.code ? this.#error : error);
  }

  #show(isConnected: boolean, error: RemudaError | null): void {
    const peers = [...this.#known.values()];
    const isSame = peers.length === this.#peers.length && peers.every((peer, index) => peer === this.#peers[index]);
    if (isSame && isConnected === this.#isConnected && error === this.#error) return;
    if (!isSame) this.#peers = peers;
    [this.#isConnected, this.#error] = [isConnected, error];
    this.#emit();
  }

  #emit(): void {
    this.dispatchEvent(new Event("change"));
  }
}
