import type { Awareness } from "y-protocols/awareness";
import { applyAwarenessUpdate, encodeAwarenessUpdate, removeAwarenessStates } from "y-protocols/awareness";
import type { Doc } from "yjs";
import { AWARENESS, encode } from "../documents/message.js";

/** After this long without news a client is taken for gone: by `y-protocols`, and by the provider of the stream. */
const OUTDATED_MS = 30_000;
/** A state is said again when it is this old. */
const RENEWED_MS = OUTDATED_MS / 2;

/** The awareness that last spoke for each document. Another one has the same client id, and must continue its clock. */
const speakers = new WeakMap<Doc, Awareness>();

interface Changes {
  added: number[];
  updated: number[];
  removed: number[];
}

/** Tells others the own state of an `Awareness`: the newest one, one message at a time. */
export class Presence {
  readonly #awareness: Awareness;
  readonly #tell: (message: Uint8Array) => Promise<void>;
  #isTelling = false;
  #isNew = false;

  /** `tell` may lose a message: the next one says the same. */
  constructor(awareness: Awareness, tell: (message: Uint8Array) => Promise<void>) {
    this.#awareness = awareness;
    this.#tell = tell;
    this.#takeOver();
    awareness.on("update", this.#changed);
  }

  /** Tells the own state, whether it is new or not. */
  async announce(): Promise<void> {
    // Others ignore a state that was never set.
    if (!this.#awareness.meta.get(this.#awareness.clientID)?.clock) return;
    this.#isNew = true;
    if (this.#isTelling) return;
    this.#isTelling = true;
    while (this.#isNew) {
      this.#isNew = false;
      await this.#tell(this.state());
    }
    this.#isTelling = false;
  }

  /** The own state, as a message. */
  state(states = this.#awareness.getStates()): Uint8Array {
    this.#takeOver();
    return encode(AWARENESS, [], encodeAwarenessUpdate(this.#awareness, [this.#awareness.clientID], states));
  }

  /** The own state under a new clock, so that others take it even after they saw this client leave. */
  renewed(): Uint8Array {
    const meta = this.#awareness.meta.get(this.#awareness.clientID);
    if (meta?.clock) meta.clock += 1;
    return this.state();
  }

  hear(update: Uint8Array): void {
    applyAwarenessUpdate(this.#awareness, update, this);
  }

  /** Says the state again before others take this client for gone, also where the page's own timers sleep. */
  renew(): void {
    const { clientID, meta } = this.#awareness;
    const state = this.#awareness.getLocalState();
    if (state && Date.now() - (meta.get(clientID)?.lastUpdated ?? 0) >= RENEWED_MS) this.#awareness.setLocalState(state);
  }

  /** Says that this client is gone. */
  leave(): void {
    void this.#tell(this.state(new Map()));
  }

  /** The own client id and clock. A later page needs them to remove this state. */
  identity(): [client: number, clock: number] {
    const { clientID, meta } = this.#awareness;
    return [clientID, meta.get(clientID)?.clock ?? 0];
  }

  /** Forgets the others. */
  forget(): void {
    const { clientID } = this.#awareness;
    const others = [...this.#awareness.getStates().keys()].filter((client) => client !== clientID);
    removeAwarenessStates(this.#awareness, others, this);
    // Their next state may have the same clock.
    for (const client of others) this.#awareness.meta.delete(client);
  }

  end(): void {
    this.#awareness.off("update", this.#changed);
  }

  #takeOver(): void {
    const { doc, meta, clientID } = this.#awareness;
    const [speaker, own] = [speakers.get(doc), meta.get(clientID)];
    const clock = speaker !== this.#awareness && speaker?.meta.get(clientID)?.clock;
    if (own && clock) own.clock = Math.max(own.clock, clock + 1);
    speakers.set(doc, this.#awareness);
  }

  readonly #changed = ({ added, updated, removed }: Changes): void => {
    if ([added, updated, removed].some((clients) => clients.includes(this.#awareness.clientID))) void this.announce();
  };
}

/** The message that removes the state of another client. */
export function farewell(client: number, clock: number): Uint8Array {
  const awareness = { meta: new Map([[client, { clock }]]) } as unknown as Awareness;
  return encode(AWARENESS, [], encodeAwarenessUpdate(awareness, [client], new Map()));
}

/** When a message of the awareness lane is of no more use. */
export function expiry(): bigint {
  return BigInt(Date.now() + OUTDATED_MS);
}
