/**
 * A leading tab that cannot go on gives way to one that can. The rule is the same for every protocol.
 *
 * 1. The leader names its obstacles in each heartbeat, such as a refused token.
 * 2. A follower checks whether it has an alternative, such as a token of its own. A fault that all tabs share changes nothing.
 * 3. The fault may just have ended for both, so the leader first retries.
 * 4. If the obstacle stays, the follower takes the lock. The leader restarts as a follower, as after being frozen.
 */
import { Backoff, ceilingMs } from "../common/backoff.js";
import { Alarm, endsWithin } from "../common/scheduling.js";

/** Why a tab cannot go on. Its name is that of the option or callback at fault. */
export interface Obstacle {
  /** The option's value, if that was refused. It stays in this tab. */
  value?: string | undefined;
  /** Sent to the other tabs, so it must hold no secret. */
  detail?: unknown;
}

/** The value that a follower would use in the leader's place. A callback that works has none. */
export type Alternative = Pick<Obstacle, "value">;

/** The `detail` of each obstacle, by name. */
export type Obstacles = Record<string, unknown>;

/** The time that a leader gets for its retry, beyond the time that the follower's check took. */
const RETRY_MS = 2_000;
/** A follower's calls wait at most this long for its check. */
const CHECK_MS = 2_000;
const CHECKS = { firstMs: 1_000, longestMs: 15_000 };
const TURNS = { firstMs: 5_000, longestMs: 600_000 };

export interface Follower {
  canPass(name: string, detail: unknown): Promise<boolean>;
  /** Ends the leader's back-offs. */
  hurryLeader(): void;
  /** A leader that is about to be replaced would lose the calls that it takes. */
  holdCalls(isHeld: boolean): void;
  takeLock(): Promise<void>;
  report(thrown: unknown): void;
}

/** A follower's side of the rule. */
export class Takeover {
  /** Present while this tab decides whether to take over. It never rejects. */
  attempt: Promise<void> | undefined;
  readonly #backoff = new Backoff(CHECKS);
  readonly #alarm: Alarm;
  #leader: string | undefined;
  #obstacles: Obstacles = {};
  #isDue = false;

  constructor(
    private readonly follower: Follower,
    private readonly signal: AbortSignal,
  ) {
    this.#alarm = new Alarm(signal, () => this.#start());
  }

  /** Takes a heartbeat. */
  heard(leader: string, obstacles: Obstacles): void {
    const isNew = Object.keys(obstacles).some((name) => !this.#has(leader, name));
    this.#leader = leader;
    this.#obstacles = obstacles;
    if (!isNew) return;
    this.#backoff.reset();
    this.#start();
  }

  #has(leader: string | undefined, name: string): boolean {
    return leader === this.#leader && name in this.#obstacles && !this.signal.aborted;
  }

  #start(): void {
    this.#isDue = Object.keys(this.#obstacles).length > 0;
    if (this.attempt || !this.#isDue) return;
    this.attempt = this.#decide()
      .catch((thrown: unknown) => this.follower.report(thrown))
      .finally(() => {
        this.attempt = undefined;
        this.follower.holdCalls(false);
        this.#alarm.retryWithin(this.#backoff.nextMs());
      });
  }

  /** Another follower may take over meanwhile, and fail too. */
  async #decide(): Promise<void> {
    while (this.#isDue && !this.signal.aborted) {
      this.#isDue = false;
      await this.#try();
    }
  }

  async #try(): Promise<void> {
    const { follower } = this;
    const leader = this.#leader;
    const startMs = performance.now();
    const name = await this.#holdCallsFor(this.#findPassable());
    if (name === undefined || !this.#has(leader, name)) return;
    follower.hurryLeader();
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS + performance.now() - startMs));
    // The leader may have recovered and then met a new fault, which this tab has not checked.
    const isUnchecked = this.#isDue && this.#has(leader, name);
    if (isUnchecked && !(await this.#holdCallsFor(follower.canPass(name, this.#obstacles[name])))) return;
    if (this.#has(leader, name)) await follower.takeLock();
  }

  /** Calls go on during a slow check. They are held again if it finds an alternative. */
  async #holdCallsFor<T>(checking: Promise<T>): Promise<T> {
    const { follower } = this;
    follower.holdCalls(true);
    if (!(await endsWithin(checking, CHECK_MS))) follower.holdCalls(false);
    const found = await checking;
    if (found) follower.holdCalls(true);
    return found;
  }

  async #findPassable(): Promise<string | undefined> {
    for (const [name, detail] of Object.entries(this.#obstacles))
      if (await this.follower.canPass(name, detail)) return name;
    return undefined;
  }
}

/** A page's memory of having given way, which outlives its worker. Tabs that all fail would otherwise take turns without a pause. */
export class FailedTurns {
  #count = 0;
  #atMs = -Infinity;
  #refused: (string | undefined)[] = [];

  add(refused: (string | undefined)[]): void {
    const isRecent = performance.now() - this.#atMs < 3 * TURNS.longestMs;
    this.#count = isRecent ? this.#count + 1 : 0;
    this.#atMs = performance.now();
    this.#refused = refused;
  }

  /** A refused value gets another turn too, but only after the longest delay. The server may have been at fault. */
  allows({ value }: Alternative): boolean {
    const wasRefused = value !== undefined && this.#refused.includes(value);
    return performance.now() - this.#atMs >= (wasRefused ? TURNS.longestMs : ceilingMs(this.#count, TURNS));
  }
}
