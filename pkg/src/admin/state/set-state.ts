/**
 * The entry that a stream set adds to the owner's state for each removed user.
 *
 * An admission stores its member, adds the name to the user's list and then reads the user's entry. A removal writes
 * that entry and then reads the list. One of the two therefore sees the other, in any process.
 */
import type { Directory } from "./directory.js";
import { withoutClosing } from "./life-cycle.js";
import { markAdmitted, markRemoved, type Standing } from "./members.js";
import type { StateFile, StreamState } from "./state.js";

export interface Removal extends Standing {
  /** The streams from which the set has removed the user. */
  removedFrom: string[];
  /** The streams whose provider may not have applied the removal. */
  unfinished: string[];
}

type Entry = StreamState & { removal?: Removal };

const removalIn = (entry: Entry): Removal => entry.removal ?? { isRemoved: false, removedFrom: [], unfinished: [] };
const union = (one: string[], other: string[]): string[] => [...new Set([...one, ...other])];

export class SetState {
  constructor(readonly directory: Directory) {}

  /** Until these keys have decided about the user, the decision of the keys before them holds. */
  async removalOf(user: string): Promise<Removal> {
    const own: Entry = await (await this.directory.user(user)).load();
    for (const earlier of own.removal ? [] : await this.directory.earlier()) {
      const { removal }: Entry = await (await earlier.user(user)).load();
      if (removal) return removal;
    }
    return removalIn(own);
  }

  /** Whether a stream of the set has had the user, or the set has removed them before. */
  async knows(user: string): Promise<boolean> {
    return (await this.removalOf(user)).isRemoved || !(await this.directory.namesOf(user).isEmpty());
  }

  setRemoved(user: string, isRemoved: boolean): Promise<void> {
    return this.#changeRemoval(user, (removal) => {
      if (isRemoved) removal.isRemoved = true;
      else markAdmitted(removal);
    });
  }

  forget(user: string, name: string, ...lists: ("removedFrom" | "unfinished")[]): Promise<void> {
    return this.#changeRemoval(user, (removal) => {
      for (const list of lists) removal[list] = removal[list].filter((it) => it !== name);
    });
  }

  /** Runs `task` while no other removal or readmission of the user runs. */
  async exclusive<T>(user: string, task: () => Promise<T>): Promise<T> {
    return (await this.directory.user(user)).exclusive(task);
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

  /** The streams that have the name, at any provider. A recovery or migration has moved the members of the others. */
  async #streamsOf(name: string): Promise<{ file: StateFile; state: StreamState }[]> {
    const { streams: listed = [] } = await (await this.directory.record(name)).file.load();
    const ids = new Set(listed.map(({ streamId }) => streamId));
    const streams: { file: StateFile; state: StreamState }[] = [];
    for (const id of ids) {
      const file = this.directory.stream(id);
      const state = await file.load();
      const life = withoutClosing(state.life);
      if (life.phase === "recovered") ids.add(life.successor);
      else if (life.phase === "moved" && life.migration.step === "done") ids.add(life.migration.target);
      else if ((state.name ?? name) === name) streams.push({ file, state });
    }
    return streams;
  }

  async #changeRemoval<T>(user: string, mutate: (removal: Removal) => T): Promise<T> {
    const inherited = await this.removalOf(user);
    return (await this.directory.user(user)).change((entry: Entry) => {
      entry.removal ??= structuredClone(inherited);
      return mutate(entry.removal);
    });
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

export function storeRemoval(state: StreamState, user: string): void {
  markRemoved(state, user);
  storeRevocation(state);
}

/** The generations are the highest that the state can explain. One that is too high costs a further rotation. */
export function storeRevocation(state: StreamState): void {
  const { revoked, published, facts, generation = 0, submitted = 0 } = state;
  state.revoked = {
    ...revoked,
    key: Math.max(published, facts?.keyGeneration ?? 0, revoked?.key ?? 0),
    authorization: Math.max(generation + submitted, revoked?.authorization ?? 0),
  };
}
