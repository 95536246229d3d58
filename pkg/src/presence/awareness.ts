/** Reads and writes an application's `Awareness`, one client's state at a time. */
import type { Awareness } from "y-protocols/awareness";
import { applyAwarenessUpdate, encodeAwarenessUpdate, removeAwarenessStates } from "y-protocols/awareness";
import type { Doc } from "yjs";
import { AWARENESS, encode } from "../documents/message.js";

/** `y-protocols` removes a state that is this old. */
export const OUTDATED_MS = 30_000;

/** The state of one Yjs client. It is null once the client has left. */
export interface Entry {
  client: number;
  clock: number;
  state: object | null;
}

/** The awareness that last spoke for each document. Another one has the same client id, and must continue its clock. */
const speakers = new WeakMap<Doc, Awareness>();

export class SharedAwareness {
  constructor(
    private readonly awareness: Awareness,
    private readonly onOwnChange: () => void,
  ) {
    this.#takeOver();
    awareness.on("update", this.#changed);
  }

  get client(): number {
    return this.awareness.clientID;
  }

  /** Others ignore the own state while its clock is zero, because it was never set. */
  own(): Entry {
    this.#takeOver();
    const { client, awareness } = this;
    return { client, clock: awareness.meta.get(client)?.clock ?? 0, state: awareness.getLocalState() };
  }

  /** Raises the own clock, so that others take the state even after they saw this client leave. */
  advance(): void {
    const meta = this.awareness.meta.get(this.client);
    if (meta?.clock) meta.clock += 1;
  }

  /** Applies a state that is newer than the known one. */
  hear(entry: Entry): void {
    applyAwarenessUpdate(this.awareness, toUpdate(entry), this);
  }

  /** Applies a state whatever its client's clock was before. */
  replace(entry: Entry): void {
    const { meta, states } = this.awareness;
    if (!states.has(entry.client) || (meta.get(entry.client)?.clock ?? 0) > entry.clock) meta.delete(entry.client);
    this.hear(entry);
  }

  remove(client: number): void {
    removeAwarenessStates(this.awareness, [client], this);
  }

  /** Sets the state again before others take this client for gone, also where the page's own timers sleep. */
  renew(): void {
    const state = this.awareness.getLocalState();
    const ageMs = Date.now() - (this.awareness.meta.get(this.client)?.lastUpdated ?? 0);
    if (state && ageMs >= OUTDATED_MS / 2) this.awareness.setLocalState(state);
  }

  /** Forgets the others. */
  forget(): void {
    const others = [...this.awareness.getStates().keys()].filter((client) => client !== this.client);
    removeAwarenessStates(this.awareness, others, this);
    // Their next state may have the same clock.
    for (const client of others) this.awareness.meta.delete(client);
  }

  end(): void {
    this.awareness.off("update", this.#changed);
  }

  #takeOver(): void {
    const { doc, meta, clientID } = this.awareness;
    const [speaker, own] = [speakers.get(doc), meta.get(clientID)];
    const clock = speaker !== this.awareness && speaker?.meta.get(clientID)?.clock;
    if (own && clock) own.clock = Math.max(own.clock, clock + 1);
    speakers.set(doc, this.awareness);
  }

  readonly #changed = (changes: Record<"added" | "updated" | "removed", number[]>): void => {
    if ([...changes.added, ...changes.updated, ...changes.removed].includes(this.client)) this.onOwnChange();
  };
}

function toUpdate({ client, clock, state }: Entry): Uint8Array {
  const awareness = { meta: new Map([[client, { clock }]]) } as unknown as Awareness;
  return encodeAwarenessUpdate(awareness, [client], new Map(state ? [[client, state]] : []));
}

/** The message of a lane, or between tabs. */
export function toMessage(entry: Entry): Uint8Array {
  return encode(AWARENESS, [], toUpdate(entry));
}

/** The entries of an update of `y-protocols`, which has no decoder of its own. Throws for a malformed one. */
export function entriesOf(update: Uint8Array): Entry[] {
  const entries: Entry[] = [];
  // No clock is below -1, so every entry is applied, and its clock is stored last.
  let state: object | null = null;
  const collector = {
    states: { get: () => undefined, set: (_: number, value: object) => (state = value), delete: () => (state = null) },
    meta: {
      get: () => ({ clock: -1 }),
      set: (client: number, { clock }: Entry) => entries.push({ client, clock, state }),
    },
    emit: () => undefined,
  };
  applyAwarenessUpdate(collector as unknown as Awareness, update, null);
  return entries;
}
