/**
 * Leader election among tabs, and the messages between them.
 *
 * The leader holds a Web Lock. The browser passes a closed tab's lock on at once. A frozen tab retains it, so the others steal it after
 * a silent lease. The database's fence refuses whatever the frozen tab writes when it wakes.
 * A leader that needs its page, while a dialog blocks that page, passes the lock on by itself.
 * `takeover.ts` replaces a leader that runs, but cannot go on.
 */
import { WorkerError } from "../common/worker-error.js";
import type { Locks } from "./locks.js";
import { hold, untilAborted } from "./locks.js";
import type { Call, Reply } from "./rpc.js";
import { Caller, respond } from "./rpc.js";
import type { Service } from "./service.js";
import { type Obstacles, Takeover } from "./takeover.js";

const HEARTBEAT_MS = 1_000;
/** How long a leader may be silent. */
export const LEASE_MS = 10_000;
/** How often a follower may look in the database. */
export const POLL_MS = 250;
/** How long a call waits for a leader to take it. */
export const TAKE_MS = 30_000;

type Payload =
  | { type: "hello" }
  | { type: "alive"; obstacles: Obstacles; sent: number }
  | { type: "online"; isChanged: boolean }
  | { type: "service"; message: object }
  | { type: "taken"; id: number }
  | Call
  | Reply;
export type BetweenTabs = Payload & { from: string; to: string | undefined };

/** The part of `BroadcastChannel` that is used. */
export interface Channel {
  postMessage(message: BetweenTabs): void;
  onmessage: ((event: { data: BetweenTabs }) => void) | null;
  close(): void;
}

/** What the tabs of an origin share. */
export interface Origin {
  locks: Locks;
  channel(name: string): Channel;
}

export interface Candidate {
  tab: string;
  service: Service;
  elected(): void;
  /** Runs a leader method. */
  run(call: Call): unknown;
  /** Whether the leader waits for a page that does not answer. */
  isBlocked(): boolean;
  obstacles(): Obstacles;
  /** Whether this tab could go on in spite of an obstacle of the leader. */
  canPass(name: string, detail: unknown): Promise<boolean>;
  /** A follower asks for a retry now. */
  online(isChanged: boolean): void;
  report(thrown: unknown): void;
}

export class Election {
  readonly #locks: Locks;
  readonly #name: string;
  readonly #channel: Channel;
  readonly #candidate: Candidate;
  readonly #end = new AbortController();
  readonly #ended = untilAborted(this.#end.signal);
  /** Aborted once this tab leads or leaves. */
  readonly #following = new AbortController();
  readonly #takeover: Takeover;
  readonly #calls = new Caller((call) => this.#forward(call));
  /** The timeouts of the calls that no leader has taken. Only those may go to the next leader. */
  readonly #untaken = new Map<number, ReturnType<typeof setTimeout>>();
  readonly #watched = new Set<string>();
  /** The calls that wait for the outcome of a takeover. */
  #held: Set<Call> | undefined;
  #leader: string | undefined;
  /** Counted in ticks, so that this tab's own sleep is not held against the leader. */
  #silentMs = 0;
  #isPolling = false;
  /** In the leader: the messages that its service has sent to all tabs. In a follower: those that it has heard. */
  #count = 0;
  /** Whether a message of the leader was lost since the last poll. */
  #hasMissed = false;
  /** Whether any other tab was heard. A follower greets each leader, so a leader that has heard nobody has no listener. */
  #hasHeard = false;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(origin: Origin, name: string, candidate: Candidate) {
    this.#locks = origin.locks;
    this.#name = name;
    this.#candidate = candidate;
    this.#channel = origin.channel(name);
    this.#channel.onmessage = ({ data }) => this.#guard(this.#receive(data));
    this.#takeover = new Takeover(
      {
        canPass: candidate.canPass,
        report: candidate.report,
        hurryLeader: () => this.hurryLeader(false),
        holdCalls: (isHeld) => this.#holdCalls(isHeld),
        takeLock: () => this.#takeLock(),
      },
      this.#following.signal,
    );
  }

  get takeover(): Promise<void> | undefined {
    return this.#takeover.attempt;
  }

  /** Leads at once if nobody does, and queues for it otherwise. */
  async join(): Promise<void> {
    await hold(this.#locks, this.#name + this.#candidate.tab, {}, this.#ended);
    await this.#claim({ ifAvailable: true });
    if (this.#isLeader || this.#end.signal.aborted) return;
    this.#timer = setInterval(() => this.#tick(), POLL_MS);
    this.#post({ type: "hello" });
    // A request that outlived a steal would count as another tab.
    const { signal } = this.#following;
    this.#guard(this.#claim({ signal }), signal);
  }

  /** Releases the locks and rejects unanswered calls with `error`. */
  leave(error: unknown): void {
    clearInterval(this.#timer);
    for (const timer of this.#untaken.values()) clearTimeout(timer);
    this.#calls.reject(error);
    this.#end.abort(error);
    this.#following.abort(error);
    this.#channel.close();
  }

  broadcast(message: object, to?: string): void {
    if (this.#isLeader && to === undefined) this.#count += 1;
    if (this.#hasHeard || !this.#isLeader) this.#post({ type: "service", message }, to);
  }

  /** In the leader: sends a heartbeat now. */
  announce(): void {
    if (this.#isLeader) this.#postAlive();
  }

  hurryLeader(isChanged: boolean): void {
    if (this.#leader && !this.#isLeader) this.#post({ type: "online", isChanged }, this.#leader);
  }

  /** Throws `client/owner-unreachable` if no leader took the call, and `client/owner-lost` if one ended before it replied. */
  callLeader<T>(name: string, args: unknown[]): Promise<T> {
    return this.#calls.call(name, args);
  }

  /** Whether any other tab has the same service open. */
  async hasPeers(): Promise<boolean> {
    const hasLeft = this.#end.signal.aborted;
    if (!this.#isLeader && !hasLeft) return true;
    const { held = [], pending = [] } = await this.#locks.query();
    return [...pending, ...(hasLeft ? held : [])].some(({ name }) => name === this.#name);
  }

  get #isLeader(): boolean {
    return this.#leader === this.#candidate.tab;
  }

  async #claim(options: Parameters<Locks["request"]>[1]): Promise<void> {
    const replaced = (): void => this.#candidate.report(WorkerError.client("client/owner-replaced"));
    const isHeld = await hold(this.#locks, this.#name, options, this.#ended, replaced);
    if (!isHeld || this.#isLeader || this.#end.signal.aborted) return;
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#guard(this.#beat()), HEARTBEAT_MS);
    this.#following.abort();
    this.#postAlive();
    this.#candidate.elected();
    this.#setLeader(this.#candidate.tab);
  }

  /** Several followers may decide at once. A second lock admits one, until the others have heard of it. */
  async #takeLock(): Promise<void> {
    const heard = new Promise<void>((resolve) => setTimeout(resolve, HEARTBEAT_MS));
    const isFirst = await hold(this.#locks, `${this.#name}takeover`, { ifAvailable: true }, heard);
    if (isFirst && !this.#following.signal.aborted) await this.#claim({ steal: true });
    else await heard;
  }

  #holdCalls(isHeld: boolean): void {
    const held = this.#held ?? new Set();
    this.#held = isHeld ? held : undefined;
    if (isHeld) return;
    for (const call of held) if (this.#untaken.has(call.id)) this.#post(call, this.#leader);
  }

  #postAlive(): void {
    this.#post({ type: "alive", obstacles: this.#candidate.obstacles(), sent: this.#count });
  }

  async #beat(): Promise<void> {
    this.#postAlive();
    if (!this.#candidate.isBlocked() || !(await this.hasPeers())) return;
    // The page cannot terminate this worker before its dialog closes.
    this.#candidate.service.close();
    this.#candidate.report(WorkerError.client("client/owner-replaced"));
  }

  #tick(): void {
    this.#silentMs += POLL_MS;
    if (this.#silentMs >= LEASE_MS) {
      this.#silentMs = 0;
      this.#guard(this.#claim({ steal: true }));
    }
    if (this.#isPolling) return;
    this.#isPolling = true;
    // A leader can freeze between a commit and its message.
    const hasMissed = this.#hasMissed || this.#silentMs > 2 * HEARTBEAT_MS;
    this.#hasMissed = false;
    this.#guard(this.#candidate.service.poll(hasMissed).finally(() => (this.#isPolling = false)));
  }

  #setLeader(tab: string): void {
    this.#leader = tab;
    this.#calls.reject(WorkerError.client("client/owner-lost"), ({ id }) => !this.#untaken.has(id));
    this.#calls.resend();
  }

  #forward(call: Call): void {
    this.#taken(call.id);
    if (this.#isLeader) {
      void respond(
        call,
        () => this.#candidate.run(call),
        (reply) => this.#calls.receive(reply),
      );
      return;
    }
    const giveUp = (): void => {
      this.#taken(call.id);
      this.#calls.reject(WorkerError.client("client/owner-unreachable"), (other) => other === call);
    };
    // A tab that wakes may run its timers before it hears that the call was taken, so the last second has its own timer.
    const waitOnceMore = (): unknown => this.#untaken.set(call.id, setTimeout(giveUp, HEARTBEAT_MS));
    this.#untaken.set(call.id, setTimeout(waitOnceMore, TAKE_MS - HEARTBEAT_MS));
    if (this.#held) this.#held.add(call);
    else if (this.#leader) this.#post(call, this.#leader);
  }

  #taken(id: number): void {
    clearTimeout(this.#untaken.get(id));
    this.#untaken.delete(id);
  }

  async #receive(message: BetweenTabs): Promise<void> {
    const { from, to } = message;
    const { tab, service } = this.#candidate;
    this.#hasHeard = true;
    if (to !== undefined && to !== tab) return;
    switch (message.type) {
      case "hello":
        if (!this.#isLeader) return;
        this.#postAlive();
        return service.tabJoined();
      case "online":
        return this.#candidate.online(message.isChanged);
      case "alive":
        this.#silentMs = 0;
        if (this.#isLeader) return;
        this.#takeover.heard(from, message.obstacles);
        if (this.#leader === from && this.#count === message.sent) return;
        this.#count = message.sent;
        this.#hasMissed = true;
        this.#post({ type: "hello" });
        if (this.#leader === from) return;
        this.#setLeader(from);
        return service.leaderChanged?.();
      case "service":
        if (this.#isLeader) this.#watch(from);
        else if (from === this.#leader && to === undefined) this.#count += 1;
        return service.receive(message.message as never, from);
      case "call":
        this.#post({ type: "taken", id: message.id }, from);
        return respond(
          message,
          () => this.#candidate.run(message),
          (reply) => this.#post(reply, from),
        );
      case "taken":
        return this.#taken(message.id);
      default:
        return this.#calls.receive(message);
    }
  }

  /** A tab holds its own lock for life, so getting that lock means that the tab has ended. */
  #watch(tab: string): void {
    if (this.#watched.has(tab)) return;
    this.#watched.add(tab);
    const left = async (): Promise<void> => {
      this.#watched.delete(tab);
      this.#candidate.service.tabLeft?.(tab);
    };
    this.#guard(this.#locks.request(this.#name + tab, { signal: this.#end.signal }, left));
  }

  #post(payload: Payload, to?: string): void {
    if (!this.#end.signal.aborted) this.#channel.postMessage({ ...payload, from: this.#candidate.tab, to });
  }

  #guard(task: Promise<void>, signal = this.#end.signal): void {
    // Leaving aborts the queued lock requests.
    task.catch((thrown: unknown) => signal.aborted || this.#candidate.report(thrown));
  }
}
