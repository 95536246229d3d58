import { mergeUpdates } from "yjs";
import { RemudaError } from "../common/error.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { AppendTicket } from "../cbqs/ticket.js";
import type { AppendEvent, AppendState } from "../cbqs/types.js";
import { Joiner, split } from "./message.js";

/** How long what is typed waits for the append before it to be acknowledged. Offline it then takes the place of that one in the outbox. */
const PATIENCE_MS = 250;
/** How long until what could not be appended is tried again. */
const AGAIN_MS = 1_000;

/** An update that is in the outbox, as one entry or as several parts, with where each stands. */
interface Appended {
  /** The number of the first edit that is in it; null when it is not of this life of the page. */
  first: number | null;
  update: Uint8Array;
  entries: Map<bigint, AppendState>;
}

/** What edits need of their provider. */
export interface EditsOwner {
  /** Makes the lane of the document; false where it has no name. */
  createLane(): Promise<boolean>;
  /** `pending` is another. */
  changed(): void;
  /** Nothing more is appended before it begins again. What was edited is kept. */
  refused(error: RemudaError): void;
}

/** The own edits of one document on their way to being durable: merged, and in the outbox of the database, one append at a time. */
export class Edits {
  readonly #owner: EditsOwner;
  /** Where they go, while they do. */
  #to: { remuda: Remuda; lane: string } | null = null;
  #end = new AbortController();
  /** What is not in the outbox yet. */
  #updates: Uint8Array[] = [];
  /** How many edits there were. */
  #count = 0;
  /** What is in the outbox and not durable yet. */
  #appended: Appended[] = [];
  #isFlushing = false;
  /** Runs while an append is waited for. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #waiting: (() => void)[] = [];

  constructor(owner: EditsOwner) {
    this.#owner = owner;
  }

  /** Whether edits are appended. */
  get isOn(): boolean {
    return this.#to !== null;
  }

  /** How many merged edits are not durable at the provider. */
  get pending(): number {
    return this.#appended.length + Math.min(this.#updates.length, 1);
  }

  /** Begins to append, and gives what an earlier life of the page or another tab left in the outbox: that is waited for too. */
  async begin(remuda: Remuda, lane: string): Promise<Uint8Array[]> {
    this.#end = new AbortController();
    remuda.addEventListener("append", ({ detail }) => this.#heard(detail), { signal: this.#end.signal });
    this.#appended = [];
    const joiner = new Joiner();
    let found: Appended | null = null;
    for await (const { entry, lane: of, state, payload } of remuda.outbox()) {
      if (of !== lane || state === "durable" || !payload) continue;
      if (!found) this.#appended.push((found = { first: null, update: new Uint8Array(), entries: new Map() }));
      found.entries.set(entry, state);
      const update = joiner.take(payload);
      if (!update) continue;
      found.update = update;
      found = null;
    }
    // Parts of one whose end was never appended.
    this.#appended = this.#appended.filter((appended) => appended !== found);
    this.#to = { remuda, lane };
    this.#changed();
    this.#go();
    return this.#appended.map(({ update }) => update);
  }

  /** Keeps what is edited from here on, until it begins again. */
  pause(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#end.abort();
    this.#to = null;
  }

  /** Takes the edits that may not be in the outbox yet, as payloads. */
  takeUnstored(): Uint8Array[] {
    return this.#updates.length === 0 ? [] : [...split(mergeUpdates(this.#updates.splice(0)))];
  }

  add(update: Uint8Array): void {
    this.#updates.push(update);
    this.#count += 1;
    this.#changed();
    void this.#flush();
  }

  /** Resolves when everything up to now is durable. */
  async whenDurable(): Promise<void> {
    const count = this.#count;
    const isWaiting = () => count > this.#count - this.#updates.length || this.#appended.some(({ first }) => (first ?? 0) < count);
    while (isWaiting()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  async #flush(): Promise<void> {
    const isNew = this.#updates.length > 0 || this.#appended.some(hasFailed);
    if (!isNew || !this.#to || this.#isFlushing || this.#timer !== undefined) return;
    this.#isFlushing = true;
    const { remuda, lane } = this.#to;
    // What was never sent, or became no record, gives its place to what contains it.
    const replaced = this.#appended.filter((appended) => hasFailed(appended) || isQueued(appended));
    const first = Math.min(this.#count - this.#updates.length, ...replaced.map((appended) => appended.first ?? 0));
    const updates = [...this.#updates];
    try {
      const update = mergeUpdates([...replaced.map((appended) => appended.update), ...updates]);
      const tickets: AppendTicket[] = [];
      for (const payload of split(update)) tickets.push(await remuda.append({ lane, payload }));
      const entries = new Map(tickets.map(({ entry, state }) => [entry, state]));
      this.#updates.splice(0, updates.length);
      this.#appended = [...this.#appended.filter((appended) => !replaced.includes(appended)), { first, update, entries }];
      this.#wait(PATIENCE_MS);
      for (const { entries } of replaced) for (const entry of entries.keys()) await remuda.dismiss(entry);
    } catch (thrown) {
      this.#wait(AGAIN_MS);
      this.#refuse(RemudaError.from(thrown));
    } finally {
      this.#isFlushing = false;
      void this.#flush();
    }
  }

  /** Ends appending where repeating cannot help. All else passes: a key is on its way, the outbox has no room, nobody is connected. */
  #refuse(error: RemudaError): void {
    if (!this.#to || error.remedy === "retry" || !/^(provider|misuse)\/|^client\/(closed|invalid)/.test(error.code)) return;
    this.pause();
    if (error.code !== "client/closed") this.#owner.refused(error);
  }

  #wait(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#go(), ms);
  }

  #go(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    void this.#flush();
  }

  #heard({ entry, state, failure }: AppendEvent): void {
    const appended = this.#appended.find(({ entries }) => entries.has(entry));
    if (!appended) return;
    appended.entries.set(entry, state);
    const states = [...appended.entries.values()];
    if (states.every((each) => each === "durable")) this.#appended = this.#appended.filter((each) => each !== appended);
    if (failure) void this.#failed(RemudaError.fromFailure({ ...failure, atMs: Date.now() }));
    else if (states.every((each) => each === "durable" || each === "provisional")) this.#go();
    this.#changed();
  }

  /** An entry became no record. What is sealed under an old key is sealed anew, and a lane that is not there is made. */
  async #failed(error: RemudaError): Promise<void> {
    this.#wait(AGAIN_MS);
    try {
      const isMade = error.code === "provider/lane-not-found" && (await this.#owner.createLane());
      if (isMade || /^outbox\/|encryption/.test(error.code)) this.#go();
      else this.#refuse(error);
    } catch (thrown) {
      this.#refuse(RemudaError.from(thrown));
    }
  }

  #changed(): void {
    this.#owner.changed();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

function hasFailed({ entries }: Appended): boolean {
  return [...entries.values()].includes("failed");
}

/** What another tab may have appended is its own to replace. */
function isQueued({ first, entries }: Appended): boolean {
  return first !== null && [...entries.values()].every((state) => state === "queued");
}
