/** The owner's own record of a stream: members, unfinished rotations and migration. It holds no secret. */

import type { PlaceMap, Redirection } from "../../access/types.js";
import { invalid } from "../../common/arguments.js";
import { ceilingMs } from "../../common/backoff.js";
import { describe } from "../../common/common-error.js";
import { adminError } from "../base/error.js";
import type { Archived, ErasureCounts, Erasures } from "./erasures.js";
import type { PinnedFacts } from "./facts.js";
import { ACTIVE, type Life } from "./life-cycle.js";
import { noteOrderCount } from "./order-counts.js";
import { joinRemovals, type RemovalPages, readRemovalPages, splitRemovals } from "./removal-archive.js";
import { decodeState, encodeState, STATE_VERSION, versionOf } from "./stored-format.js";

/** Where a copy has put the records of its source. */
export type Places = Omit<PlaceMap, "streamId">;

/** Durable strings by key. A store needs `compareAndSet` or `set`. A write must resolve only once it is durable. */
export interface StateStore {
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  /**
   * Atomically stores `value` if the key still has the value `expected`, or has none when `expected` is null.
   * Returns whether it did. With it, any number of processes may share the store.
   */
  compareAndSet?(key: string, expected: string | null, value: string): boolean | Promise<boolean>;
  /** Used only without `compareAndSet`. Without `lock` too, only one process may change the stream. */
  set?(key: string, value: string): unknown;
  /** Runs `task` while no other process does for this key. With `compareAndSet` it only prevents duplicate work. */
  lock?<T>(key: string, task: () => Promise<T>): Promise<T>;
}

/** A user in the owner's state, as `StreamAdmin.members` lists it. */
export interface Member {
  user: string;
  /** The X25519 public keys of the user's most recent devices. */
  memberKeys: string[];
  isRemoved: boolean;
}

/** How a device gets its data keys. */
export interface Device {
  /** The owner has passed it to `addMember`, so each rotation encrypts the new key to it on the key stream. */
  isEnrolled?: true;
  /** Release 0.4.0 enrolled every device. The member's next device shows whether the access endpoint serves them. */
  isPresumed?: true;
  /** The last key generation that it has an envelope for, or was first admitted in. Absent means zero. */
  lastEnvelope?: number;
  /** The first key generation that the endpoint gives it, if it gets no history. */
  firstKey?: number;
  /** It may have keys from before `firstKey`, which only the key stream gives. */
  hasEarlierKeys?: true;
}

export interface StoredMember extends Member {
  /** By member key, unless there is nothing to record. */
  devices?: Record<string, Device>;
  /** The member keys that were enrolled in the stream that this one has copied, while they may still need the copy's key. */
  formerKeys?: string[];
  /** How many removals the owner has undone. It orders the decisions of two states. Release 0.6.0 did not count. */
  readmissions?: number;
}

export interface StreamState extends Erasures {
  version: typeof STATE_VERSION;
  life: Life;
  members: StoredMember[];
  /** The tenant's name, in its normal form. A stream that was only opened by its id has none. */
  name?: string;
  /** How many instructions to create the stream were submitted and not refused. It goes when the stream is opened. */
  creations?: number;
  /** In a stream set: how many of `members` have this tenant in their list of names. */
  indexedMembers?: number;
  /** Absent on a real chain, and until a release after 0.3.0 has opened the stream. */
  facts?: PinnedFacts;
  /** The highest key generation for which a batch may have been published. */
  published: number;
  /** The stream's authorization generation that this state accounts for. An entry of release 0.2.0 gets it when the stream is opened. */
  generation?: number;
  /** How many instructions that raise the authorization generation were submitted since it was stored. */
  submitted?: number;
  /** An unfinished removal: the highest generations that the removed member may hold. `claimedKey` counts while `isDoubted`. */
  revoked?: { key: number; authorization: number; claimedKey?: number };
  /** When the last revocation began. */
  revokedAtMs?: number;
  /** Removals may be missing from `members`, so nobody is admitted before `confirmMembers`. */
  isStale?: true;
  /** The provider has named generations that the state cannot explain. It ends like `isStale`, or when the provider takes them back. */
  isDoubted?: true;
  /** Only users in `members` are admitted. */
  isListOnly?: true;
  /** The stream whose records are copied into this one. It is set once this one is known to hold no others. */
  copiedFrom?: string;
  /** The source of a migration into this stream, until the tenant has arrived. */
  incoming?: string;
  /** The first key generation that opens no copied record. Absent during a copy, and after one of release 0.7.0 or earlier. */
  firstKeyAfterCopy?: number;
  /** Held by the call that is migrating or recovering the stream. */
  copyLease?: { holder: string; renewals: number };
  /** Present if this stream has replaced another. */
  redirection?: Redirection;
  /** The provider has an encrypted copy of `redirection`, or of the fact that there is none. */
  hasStoredLinks?: true;
  /** The configuration that the owner has last set. A copy takes its retention, and a recovery without the provider all of it. */
  config?: Record<string, number>;
  /** The `config` in the application's code when it was last applied, and the start of the server that applied it. */
  declared?: { config: Record<string, number>; atMs: number };
  /** By each field that `configure` has set: the values that servers had in their code by then, and had not applied yet. */
  overridden?: Record<string, number[]>;
  /** A block at which the provider had `config`. Null if the stream was created with it. */
  configBlock?: { height: number; hash: string } | null;
  /** The pages with the earlier entries of the lists of erasures. */
  archived?: Archived;
  /** How many deletions of the tenant the owner has undone. It orders the decisions of two states. Release 0.8.0 did not count. */
  undeletions?: number;
  /** The erasures that the provider has applied, and how many orders it had then. */
  appliedErasures?: ErasureCounts & { orders: number };
  /** A time before the stream's creation, and the time before which an earlier retention or a deletion may have removed records. */
  expiry?: {
    createdAtMs: number;
    removedBeforeMs: number;
    /** Whether the provider has promised to keep the receipt before each floor. */
    hasPredecessors?: boolean;
    /** The floor that a standard stream had before that promise. */
    undatedFloor?: number;
    /** The provider's retention at that time, for a state without a `config`. */
    retentionMs?: number;
    /** The owner has accepted that the records before this point are gone. */
    acceptedFloor?: string;
    /** Oldest first. The records from `point` on were written after `atMs`, by the owner's clock. */
    heads?: { atMs: number; point: string }[];
  };
  /** The last summary that the owner has signed, in hexadecimal. It continues only from there. */
  summary?: string;
  /** The provider has an encrypted note of `encrypted` and `authors`. */
  hasStoredNote?: true;
  /** The stream needs none of the steps in `members/upgrade.ts`. */
  isUpgraded?: true;
  /** Present if the stream has verified authors. */
  authors?: AuthorsState;
}

export interface AuthorsState {
  /** Whether the stream has had authors since its first record. */
  isStrict: boolean;
  /** Oldest first. `until` is the stream's last place after the member's grants became void, or null until that is known. */
  removals: { user: string; until: string | null; digest?: string }[];
  /** The provider has not proven the last place. Members are admitted meanwhile. */
  isPlaceOpen?: true;
  /** Oldest first. */
  revocations?: Revocation[];
  /** The last revocation is not in `revocations` yet. */
  lacksRevocationPlace?: true;
  /** The last authorization generation whose clients wrote format 1. Absent while they still do. */
  format2After?: number;
}

/** Every grant before `generation` was void at `place`. */
export interface Revocation {
  generation: number;
  place: string;
  /** The checkpoint or receipt that has `place`. Release 0.5.0 stored none. */
  digest?: string;
  /** When the owner decided it. Release 0.6.0 stored no time. */
  atMs?: number | undefined;
}

/** The data that a migration or recovery copied to the new stream. */
export interface MigrationResult {
  /** Records that were copied, then read back and verified. Zero with a custom `copy`. */
  records: number;
  /**
   * How many of `records` are proven: signatures show that none is missing between them.
   * The others belong to documents whose older history rests on the provider's index. Absent with a custom `copy`.
   */
  proven?: number;
  /** Records that no data key decrypts, and that were therefore not copied. Absent with a custom `copy`. */
  unreadable?: number;
  /** True if retention had already removed older records. */
  hasGap: boolean;
  /** The new id of each lane, by its old id. Named lanes keep their names. Empty after a dry run. */
  lanes: Record<string, string>;
  /** How many documents of a fast stream were copied. */
  documents?: number;
  /** How many files were copied. Absent if there were none. */
  files?: number;
  /**
   * The groups that were copied, with their unfinished jobs and dead letters. Absent if there were none.
   * The provider says which jobs are finished. No signature proves it.
   */
  groups?: { count: number; waiting: number; deadLetters: number };
  /** What the source's provider could not export. Absent if nothing. */
  leftOut?: "groups"[];
  /** The records that readers refuse and the copy therefore lacks, by their `authorship`. `deleted` counts those of deleted documents, and `erased` the erased messages. Absent if there is none. */
  dropped?: Partial<Record<"forged" | "repeated" | "removed" | "deleted" | "erased", number>>;
  /** The new lanes of documents that had lost history. A member who has a copy adds the rest. A dry run names the old lanes. */
  incomplete?: string[];
  /**
   * On a fast stream, whether signatures prove that the copy lacks no record.
   *
   * - `proven`: they do.
   * - `expired`: they do for all retained records. Older ones rest on the provider's index.
   */
  completeness?: "proven" | "expired";
}

/** Applies `mutate` to the stored state and stores the result. After a conflict it runs again on the newer state. */
export type Change = <T>(mutate: (state: StreamState) => T) => Promise<T>;

/** A stream's authorization generation starts here, and every removal raises it. */
const FIRST_GENERATION = 1;
const MAX_CONFLICTS = 100;

export interface StoreFactory {
  /** The store for a `state` that is a string. */
  store(name: string): StateStore;
}

export function toStore(platform: StoreFactory, store: StateStore | string | undefined): StateStore | undefined {
  return typeof store === "string" ? platform.store(store) : store;
}

/** Whether the state has no record of its own of the stream. The links of a rediscovered recovery do not count. */
export function isBlank({ version, members, published, generation, redirection, life, ...rest }: StreamState): boolean {
  const isOnlyLinked = life.phase === "recovered" && !life.migration && !life.awaited;
  if (life.phase !== "active" && !isOnlyLinked) return false;
  return members.length + published + Object.keys(rest).length === 0 && generation === FIRST_GENERATION;
}

/** A store that reads `store`, and keeps every change in memory. */
export function scratchStore(platform: StoreFactory, store: StateStore | string): StateStore {
  const stored = typeof store === "string" ? platform.store(store) : store;
  const changed = new Map<string, string>();
  return { get: (key) => changed.get(key) ?? stored.get(key), set: (key, value) => changed.set(key, value) };
}

export class StateFile {
  readonly #store: StateStore;
  readonly #writes = new Queue();
  readonly #tasks = new Queue();
  readonly #entries = new Queue();
  readonly isDurable: boolean;
  /** Whether a change is safe beside any other writer. */
  readonly isAtomic: boolean;

  constructor(
    store: StateStore | undefined,
    private readonly key: string,
  ) {
    if (store !== undefined && (typeof store?.get !== "function" || !(store.compareAndSet ?? store.set)))
      throw invalid("state", "a string, or an object with `get` and `compareAndSet`", `this ${typeof store}`);
    this.#store = store ?? new Map<string, string>();
    this.isDurable = store !== undefined;
    this.isAtomic = store?.compareAndSet !== undefined;
  }

  async load(): Promise<StreamState> {
    const { state } = await this.#open(await this.#get());
    noteOrderCount(this.key, state.appliedErasures?.orders);
    return state;
  }

  /** Stores an entry of an earlier version in today's. Returns the state, or null if the entry is missing or damaged. */
  async migrate(): Promise<StreamState | null> {
    const text = await this.#get();
    const version = text === null ? null : versionOf(text);
    if (version === null) return null;
    return version < STATE_VERSION ? this.change((state) => state) : (await this.#open(text)).state;
  }

  /** Reads another entry of the same store. */
  entry<T>(key: string): Promise<T | null> {
    return guarded(async () => JSON.parse((await this.#store.get(key)) ?? "null"));
  }

  /** Stores an entry whose key decides its text, so it needs no lock. */
  putEntry(key: string, text: string): Promise<void> {
    return untilStored(async () => {
      const expected = await this.#get(key);
      return expected === text || this.#swap(key, expected, text);
    });
  }

  /** Replaces another entry by the result of `replace`, which runs again after a conflict. */
  async changeEntry<T>(key: string, replace: (entry: T | null) => Promise<T>): Promise<T> {
    let result: T | undefined;
    const write = (): Promise<void> =>
      untilStored(async () => {
        const expected = await this.#get(key);
        result = await replace(await guarded(async () => JSON.parse(expected ?? "null")));
        return this.#swap(key, expected, JSON.stringify(result));
      });
    await (this.#store.compareAndSet ? write() : this.#entries.add(() => this.#store.lock?.(key, write) ?? write()));
    return result as T;
  }

  /** A single change. It takes the lock only if the store has no `compareAndSet`. */
  readonly change: Change = (mutate) =>
    this.#store.compareAndSet ? this.#write(mutate) : this.exclusive((change) => change(mutate));

  /** Runs a task of several changes under the lock. The lock may expire, so each change checks the state again. */
  exclusive<T>(task: (change: Change) => Promise<T>): Promise<T> {
    const run = (): Promise<T> => task((mutate) => this.#write(mutate));
    return this.#tasks.add(() => this.#store.lock?.(this.key, run) ?? run());
  }

  #write<T>(mutate: (state: StreamState) => T): Promise<T> {
    return this.#writes.add(async () => {
      let result: T | undefined;
      await untilStored(async () => {
        const expected = await this.#get();
        const { state, pages } = await this.#open(expected);
        result = mutate(state);
        noteOrderCount(this.key, state.appliedErasures?.orders);
        const value = encodeState(await splitRemovals(this, state, pages));
        return value === expected || this.#swap(this.key, expected, value);
      });
      return result as T;
    });
  }

  async #open(text: string | null): Promise<{ state: StreamState; pages: RemovalPages }> {
    const stored = parse(text);
    const pages = await readRemovalPages(this, stored);
    return { state: joinRemovals(stored, pages), pages };
  }

  #get(key = this.key): Promise<string | null> {
    return guarded(async () => (await this.#store.get(key)) ?? null);
  }

  #swap(key: string, expected: string | null, value: string): Promise<boolean> {
    return guarded(async () => {
      if (!this.#store.compareAndSet) {
        await this.#store.set?.(key, value);
        return true;
      }
      const isStored = await this.#store.compareAndSet(key, expected, value);
      if (typeof isStored !== "boolean") throw new Error("`compareAndSet` must return true or false");
      return isStored;
    });
  }
}

/** Repeats `attempt` while it returns false, which stands for a conflict. */
async function untilStored(attempt: () => Promise<boolean>): Promise<void> {
  for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts++) {
    if (await attempt()) return;
    // Writers that compete need the widest spread.
    const delayMs = Math.random() * ceilingMs(conflicts, { firstMs: 1, longestMs: 200 });
    await new Promise((resolve) => setTimeout(resolve, delayMs));
  }
  throw adminError("admin/state", `${MAX_CONFLICTS} writes in a row met a conflict; check \`compareAndSet\``);
}

class Queue {
  #last: Promise<unknown> = Promise.resolve();

  add<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = Promise.allSettled([result]);
    return result;
  }
}

function parse(text: string | null): StreamState {
  if (text !== null) return decodeState(text);
  return { version: STATE_VERSION, life: ACTIVE, members: [], published: 0, generation: FIRST_GENERATION };
}

function guarded<T>(task: () => Promise<T>): Promise<T> {
  return task().catch((thrown: unknown) => Promise.reject(adminError("admin/state", describe(thrown), thrown)));
}
