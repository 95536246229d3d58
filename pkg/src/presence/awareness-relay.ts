/** Shares an awareness through the provider's presence relay, on the open connection. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { Link } from "../cbqs/page/store/link.js";
import { RemudaError } from "../common/error.js";
import type { Entry, SharedAwareness } from "./awareness.js";
import type { Peer, Presence } from "./presence.js";

/** Ids from here on stand for a holder key. No Yjs client has one. */
const SUBSTITUTES = 2 ** 52;

export class Relay {
  /** Null if the connection carries no presence, and undefined until that is known. */
  #room: Presence<Entry> | null | undefined;
  /** The latest attempt to join. Leaving voids it. */
  #joining: object | undefined;
  #own: Entry | null = null;
  #sizeError: RemudaError | null = null;
  /** The peer who speaks for each Yjs client. No other member can change that client's state. */
  readonly #speakers = new Map<number, Peer<Entry>>();
  /** The newest state that the lane had for such a client. It counts once the client has left the relay. */
  readonly #deferred = new Map<number, Entry>();

  constructor(
    private readonly remuda: Remuda,
    private readonly awareness: SharedAwareness,
    private readonly loadRooms: () => Promise<typeof import("./documents.js")>,
    private readonly onChange: (hasNewcomer: boolean) => void,
  ) {}

  /** Whether the own state must travel as records, because the relay cannot carry it. */
  get needsLane(): boolean {
    if (!this.#room) return this.#room === null;
    const { error } = this.#room;
    return this.#sizeError !== null || (error !== null && error.code !== "client/presence-unreachable");
  }

  /** Present while the own state exceeds the relay's limit. */
  get sizeError(): RemudaError | null {
    return this.#sizeError;
  }

  /** Joins or leaves the relay, by whether the open connection carries presence now. */
  async join(lane: string): Promise<void> {
    const { remuda } = this;
    const attempt = {};
    this.#joining = attempt;
    const [isUsable, { joinLane }] = await Promise.all([Link.of(remuda).isUsable(), this.loadRooms()]);
    if (this.#joining !== attempt) return;
    if (!isUsable) this.leave();
    else if (!this.#room) {
      this.#room = joinLane(remuda, lane);
      this.#room?.addEventListener("change", this.#show);
      this.set(this.#own);
    }
    this.#room ??= null;
    this.#show();
  }

  set(own: Entry | null): void {
    this.#own = own;
    try {
      this.#room?.set(own);
      this.#sizeError = null;
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (error.code !== "client/invalid-argument") throw thrown;
      this.#sizeError = error;
      this.#room?.set(null);
    }
  }

  /** Returns false for a state from the lane that must not count, because its client is in the relay. */
  admits(entry: Entry): boolean {
    if (!this.#speakers.has(entry.client)) return true;
    this.#deferred.set(entry.client, entry);
    return false;
  }

  /** Shows every peer again, after the awareness has forgotten them. */
  refresh(): void {
    for (const [client, { state }] of this.#speakers) this.awareness.replace({ ...state, client });
  }

  leave(): void {
    this.#room?.removeEventListener("change", this.#show);
    void this.#room?.leave();
    this.#room = this.#joining = undefined;
    this.#speakers.clear();
    this.#deferred.clear();
  }

  readonly #show = (): void => {
    const claims = this.#claims();
    for (const client of this.#speakers.keys()) if (!claims.has(client)) this.#remove(client);
    let hasNewcomer = false;
    for (const [client, peers] of claims) {
      // One document may have two providers for a moment.
      const peer = peers.reduce((newest, other) => (other.state.clock > newest.state.clock ? other : newest));
      const known = this.#speakers.get(client);
      if (peer === known) continue;
      this.#speakers.set(client, peer);
      hasNewcomer ||= !known;
      this.awareness[known ? "hear" : "replace"]({ ...peer.state, client });
    }
    this.onChange(hasNewcomer);
  };

  /** The peers to show, by Yjs client. Nobody can hide a member by claiming that member's client. */
  #claims(): Map<number, Peer<Entry>[]> {
    const claims = new Map<number, Peer<Entry>[]>();
    const peers = (this.#room?.peers ?? []).filter(
      ({ author, state: { client, clock } }) =>
        author !== null && client !== this.awareness.client && [client, clock].every(isCount),
    );
    for (const peer of peers) {
      const { client } = peer.state;
      const holderKey = this.#speakers.get(client)?.holderKey ?? peer.holderKey;
      if (holderKey === peer.holderKey) claims.set(client, [...(claims.get(client) ?? []), peer]);
    }
    for (const [client, claimants] of claims)
      if (claimants.some(({ holderKey }) => holderKey !== claimants[0]?.holderKey)) claims.delete(client);
    const shown = new Set([...claims.values()].map(([peer]) => peer?.holderKey));
    for (const peer of peers)
      if (!shown.has(peer.holderKey)) claims.set(SUBSTITUTES + Number.parseInt(peer.holderKey.slice(-13), 16), [peer]);
    return claims;
  }

  #remove(client: number): void {
    const deferred = this.#deferred.get(client);
    this.#speakers.delete(client);
    this.#deferred.delete(client);
    this.awareness.remove(client);
    if (deferred) this.awareness.hear(deferred);
  }
}

function isCount(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value < SUBSTITUTES;
}
