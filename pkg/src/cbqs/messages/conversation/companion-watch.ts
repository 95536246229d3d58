/** Tells each list when its lane has its first edit or reaction. Until then, the list needs no second subscription. */
import type { Remuda } from "../../page/remuda.js";
import { type Asker, LanePoll, MAX_LANES, type News, type Question } from "./lane-poll.js";

/** Takes the first answer about a companion, and `true` once that has a record. */
type Listener = (hasRecords: boolean) => void;

const watches = new WeakMap<Remuda, CompanionWatch>();

/** Calls `listener` until it has got `true`, or `signal` is aborted. */
export function watchCompanion(remuda: Remuda, companion: string, listener: Listener, signal: AbortSignal): void {
  const watch = watches.get(remuda) ?? new CompanionWatch(remuda);
  watches.set(remuda, watch);
  if (!signal.aborted) watch.add(companion, listener, signal);
}

class CompanionWatch implements Asker {
  /** The companion of each listener. */
  readonly #listeners = new Map<Listener, string>();
  /** The listeners that wait for their first answer. */
  readonly #new = new Set<Listener>();
  #cursor: string | null = null;
  #poll: LanePoll | undefined;

  constructor(private readonly remuda: Remuda) {}

  add(companion: string, listener: Listener, signal: AbortSignal): void {
    this.#listeners.set(listener, companion);
    this.#new.add(listener);
    signal.addEventListener("abort", () => this.#remove(listener));
    this.#poll?.wake();
    if (this.#poll) return;
    this.#cursor = null;
    this.#poll = new LanePoll(this.remuda, this);
    this.#poll.run().catch((thrown: unknown) => this.remuda.report(thrown));
  }

  question(): Question {
    const asked = [...this.#new].slice(0, MAX_LANES);
    return { lanes: asked.map((listener) => this.#listeners.get(listener) as string), since: this.#cursor };
  }

  take({ cursor, isReset, begun }: News, { lanes }: Question): void {
    const [asked, withRecords] = [new Set(lanes), new Set(begun)];
    this.#cursor = cursor;
    for (const [listener, companion] of [...this.#listeners]) {
      if (withRecords.has(companion)) this.#answer(listener, true);
      else if (asked.has(companion)) this.#answer(listener, false);
      else if (isReset) this.#new.add(listener);
    }
  }

  /** A provider without the route has no companions. */
  refused(): void {
    for (const listener of this.#listeners.keys()) {
      this.#new.add(listener);
      listener(false);
    }
  }

  #answer(listener: Listener, hasRecords: boolean): void {
    this.#new.delete(listener);
    if (hasRecords) this.#remove(listener);
    listener(hasRecords);
  }

  #remove(listener: Listener): void {
    this.#listeners.delete(listener);
    this.#new.delete(listener);
    if (this.#listeners.size > 0) return;
    this.#poll?.stop();
    this.#poll = undefined;
  }
}
