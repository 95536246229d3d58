/**
 * The entries that a stream set adds to the owner's state: an index of names, and one entry for each removed user.
 *
 * An admission stores its member and then reads the user's entry. A removal writes that entry and then reads the
 * members. One of the two therefore sees the other, in any process.
 */
import { invalid } from "../common/arguments.js";
import { bytesToHex } from "../common/hex.js";
import { checkOwnerKeys, type OwnerKeys } from "./keys.js";
import { markRemoved } from "./members.js";
import { NameRecord } from "./names.js";
import type { Platform } from "./platform.js";
import { StateFile, type StateStore, type StreamState } from "./state.js";

/** The index has this many entries, so that a new stream rewrites few names. It is part of the stored format. */
const SHARDS = 64;

interface Removal {
  isRemoved: boolean;
  /** The streams from which the set has removed the user. */
  removedFrom: string[];
  /** The streams whose provider may not have applied the removal. */
  unfinished: string[];
}

type Entry = StreamState & { names?: string[]; removal?: Removal };

const removalIn = (entry: Entry): Removal => entry.removal ?? { isRemoved: false, removedFrom: [], unfinished: [] };
const union = (one: string[], other: string[]): string[] => [...new Set([...one, ...other])];
const sha256 = async (text: string): Promise<Uint8Array> =>
  new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)));

export class SetState {
  readonly #store: StateStore;
  readonly #keys: OwnerKeys;

  constructor(
    private readonly platform: Platform,
    { keys, state }: { keys: OwnerKeys; state: StateStore | string },
  ) {
    this.#keys = checkOwnerKeys(keys);
    this.#store = typeof state === "string" ? platform.store(state) : state;
    if (typeof this.#store?.compareAndSet !== "function")
      throw invalid("state", "a string, or an object with `get` and `compareAndSet`", state);
  }

  async addName(name: string): Promise<void> {
    const [byte = 0] = await sha256(name);
    const shard = await this.#file("names", byte % SHARDS);
    await shard.change((entry: Entry) => {
      entry.names = union(entry.names ?? [], [name]);
    });
  }

  /** Yields the names in parts. */
  async *names(): AsyncGenerator<string[]> {
    for (let shard = 0; shard < SHARDS; shard++) {
      const { names = [] }: Entry = await (await this.#file("names", shard)).load();
      yield names;
    }
  }

  async removalOf(user: string): Promise<Removal> {
    return removalIn(await (await this.#file("user", user)).load());
  }

  setRemoved(user: string, isRemoved: boolean): Promise<void> {
    return this.#changeRemoval(user, (removal) => {
      removal.isRemoved = isRemoved;
    });
  }

  forget(user: string, name: string, ...lists: ("removedFrom" | "unfinished")[]): Promise<void> {
    return this.#changeRemoval(user, (removal) => {
      for (const list of lists) removal[list] = removal[list].filter((it) => it !== name);
    });
  }

  /** Runs `task` while no other removal or readmission of the user runs. */
  async exclusive<T>(user: string, task: () => Promise<T>): Promise<T> {
    return (await this.#file("user", user)).exclusive(task);
  }

  /** Whether the user may hold a grant or the data key of this stream. */
  async involves(name: string, user: string): Promise<boolean> {
    return (await this.#streamsOf(name)).some(({ state }) => mayInclude(state, user) || isLeaving(state, user));
  }

  /** Stores the removal in each stream's state, without the provider. Does nothing if the user was readmitted meanwhile. */
  async startRemoval(names: string[], user: string): Promise<void> {
    const files: StateFile[] = [];
    const removedFrom: string[] = [];
    for (const name of names) {
      for (const { file, state } of await this.#streamsOf(name)) {
        if (!mayInclude(state, user)) continue;
        files.push(file);
        // A readmission must not add the user to a list that never had them.
        if (state.members.some((member) => member.user === user)) removedFrom.push(name);
      }
    }
    const isRemoved = await this.#changeRemoval(user, (removal) => {
      if (!removal.isRemoved) return false;
      removal.removedFrom = union(removal.removedFrom, removedFrom);
      removal.unfinished = union(removal.unfinished, names);
      return true;
    });
    if (isRemoved) for (const file of files) await file.change((state) => storeRemoval(state, user));
  }

  /** The streams that have the name, at any provider. A recovery has moved the members of the others. */
  async #streamsOf(name: string): Promise<{ file: StateFile; state: StreamState }[]> {
    const record = await NameRecord.open(this.platform, { keys: this.#keys, name, state: this.#store });
    const ids = new Set((await record.streams()).map(({ streamId }) => streamId));
    const streams: { file: StateFile; state: StreamState }[] = [];
    for (const id of ids) {
      const file = new StateFile(this.#store, id);
      const state = await file.load();
      if (state.successor) ids.add(state.successor);
      else streams.push({ file, state });
    }
    return streams;
  }

  async #changeRemoval<T>(user: string, mutate: (removal: Removal) => T): Promise<T> {
    return (await this.#file("user", user)).change((entry: Entry) => {
      entry.removal = removalIn(entry);
      return mutate(entry.removal);
    });
  }

  async #file(kind: "names" | "user", id: string | number): Promise<StateFile> {
    const key = await sha256(`remuda/stream-set/v1\n${this.#keys.owner}\n${kind}\n${id}`);
    return new StateFile(this.#store, bytesToHex(key));
  }
}

/** Outdated state may lack a member. */
function mayInclude({ members, isStale, isDoubted }: StreamState, user: string): boolean {
  const member = members.find((it) => it.user === user);
  return member ? !member.isRemoved : Boolean(isStale || isDoubted);
}

function isLeaving({ members, revoked }: StreamState, user: string): boolean {
  return revoked !== undefined && members.some((it) => it.user === user);
}

/** The generations are the highest that the state can explain. One that is too high costs a further rotation. */
function storeRemoval(state: StreamState, user: string): void {
  const { revoked, published, facts, generation = 0, submitted = 0 } = state;
  markRemoved(state, user);
  state.revoked = {
    ...revoked,
    key: Math.max(published, facts?.keyGeneration ?? 0, revoked?.key ?? 0),
    authorization: Math.max(generation + submitted, revoked?.authorization ?? 0),
  };
}
