import { useEffect, useMemo, useSyncExternalStore } from "react";
import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { toJson } from "../presence/codec.js";
import { type Peer, type Presence, type PresenceOptions, presence } from "../presence/presence.js";

/** The peers of a lane, as `usePresence` returns them. */
export interface PresenceView<State = unknown> {
  /** The other peers that have set a state. */
  peers: readonly Peer<State>[];
  /** Whether the relay answers, so that `peers` is current. */
  isConnected: boolean;
  /** Why the peers are unknown, or why the own state was not sent. */
  error: RemudaError | null;
  /** Replaces the own state, or hides this peer with null. It also works before the client is open. */
  set(state: State | null): void;
}

/**
 * Joins the presence of a lane while the component is mounted. Pass null while the client is not open yet.
 * `state` is sent whenever its JSON changes. Omit it to use only `set`. An invalid lane or state goes to `error`.
 */
export function usePresence<State = unknown>(
  remuda: Remuda | null,
  { lane, state }: Omit<PresenceOptions<State>, "signal">,
): PresenceView<State> {
  const store = useMemo(() => new PresenceStore<State>(lane), [lane]);
  useEffect(() => (remuda ? store.join(remuda) : undefined), [store, remuda]);
  useEffect(() => store.offer(state));
  const read = (): PresenceView<State> => store.read(remuda);
  return useSyncExternalStore(store.subscribe, read, read);
}

class PresenceStore<State> {
  readonly #listeners = new Set<() => void>();
  #joined: Presence<State> | null = null;
  #state: State | null = null;
  /** The JSON of the hook's last `state`. */
  #offered: string | null | undefined;
  #joinError: RemudaError | null = null;
  #stateError: RemudaError | null = null;
  #view: PresenceView<State> = { peers: [], isConnected: false, error: null, set: (state) => this.#set(state) };
  readonly #empty: PresenceView<State> = this.#view;
  #remuda: Remuda | null = null;

  constructor(private readonly lane: string) {}

  /** The render with another client comes before the effect that leaves the previous one. */
  read(remuda: Remuda | null): PresenceView<State> {
    return this.#remuda && this.#remuda !== remuda ? this.#empty : this.#view;
  }

  readonly subscribe = (changed: () => void): (() => void) => {
    this.#listeners.add(changed);
    return () => this.#listeners.delete(changed);
  };

  /** Returns the function that leaves. */
  join(remuda: Remuda): () => void {
    this.#remuda = remuda;
    try {
      this.#joined = presence(remuda, { lane: this.lane, state: this.#state });
      this.#joined.addEventListener("change", () => this.#show());
    } catch (thrown) {
      this.#joinError = RemudaError.from(thrown);
    }
    this.#show();
    return () => {
      void this.#joined?.leave();
      [this.#joined, this.#joinError, this.#remuda] = [null, null, null];
      this.#show();
    };
  }

  offer(state: State | null | undefined): void {
    if (state === undefined) return;
    const json = this.#check(state);
    if (json !== undefined && json !== this.#offered) this.#set(state);
    this.#offered = json;
  }

  #set(state: State | null): void {
    if (this.#check(state) === undefined) return;
    [this.#state, this.#stateError] = [state, null];
    this.#joined?.set(state);
    this.#show();
  }

  /** Returns the JSON, or undefined for an invalid state. The first error stays, so that showing it causes no loop of renders. */
  #check(state: State | null): string | null | undefined {
    try {
      return toJson(state);
    } catch (thrown) {
      this.#stateError ??= RemudaError.from(thrown);
      this.#show();
      return undefined;
    }
  }

  #show(): void {
    const view = this.#view;
    const { peers = view.peers.length > 0 ? [] : view.peers, isConnected = false } = this.#joined ?? {};
    const error = this.#joinError ?? this.#stateError ?? this.#joined?.error ?? null;
    if (peers === view.peers && isConnected === view.isConnected && error === view.error) return;
    this.#view = { ...view, peers, isConnected, error };
    for (const changed of this.#listeners) changed();
  }
}
