/** The entries of the state that belong to an owner and to no single stream. */
import { sha256Hex } from "../base/keys.js";
import { NameRecord } from "./names.js";
import { StateFile, type StateStore, type StreamState } from "./state.js";
import { StateList } from "./state-list.js";

export type Summary = StreamState & {
  /** The addresses of the keys from which streams were migrated to these keys, newest first. */
  earlierOwners?: string[];
  /** `migrateState` has rewritten every listed tenant. */
  isMigrated?: true;
  /** The provider has the predecessors of every tenant that an earlier release has left. */
  hasStoredLineages?: true;
  /** The migration has found tenants, and no stream set has upgraded all of them yet. */
  hasTenantsToUpgrade?: true;
  /** The id of a recovery of all tenants that has not reached its end. */
  recoveryRun?: string;
  /** The provider's start and the options of that recovery. Only a call with the same ones continues it. */
  recoveryScope?: string;
  /** The last restore. Devices may remember names that it has lost. `removed` are the users whom those must refuse. */
  restore?: { salt: number; removed: string[] };
  /** By field: the values that stream sets have had in their code, each with its last start. Oldest first. */
  deployed?: Record<string, { value: number; atMs: number }[]>;
};

/** Remuda's own keys are digests. An application may store entries of its own beside them. */
export function isOwnKey(key: string): boolean {
  return /^[0-9a-f]{64}$/.test(key);
}

/** The text whose SHA-256 digest is the key of an owner's entry. */
export function entryName(address: string, kind: string, id: string | number): string {
  return `remuda/stream-set/v1\n${address}\n${kind}\n${id}`;
}

export class Directory {
  /** Every name that has had a stream. */
  readonly names: StateList;

  constructor(
    private readonly store: StateStore | undefined,
    readonly address: string,
  ) {
    this.names = new StateList((page) => this.file("tenants", page));
  }

  stream(streamId: string): StateFile {
    return new StateFile(this.store, streamId);
  }

  async record(name: string): Promise<NameRecord> {
    const key = await sha256Hex(`remuda/name-record/v1\n${this.address}\n${name.normalize()}`);
    return new NameRecord(new StateFile(this.store, key), name, this.names);
  }

  summary(): Promise<StateFile> {
    return this.file("summary", "");
  }

  /** The entry with a stream set's removal of the user. */
  user(user: string): Promise<StateFile> {
    return this.file("user", user);
  }

  /** The names in a stream set whose member list has had the user. */
  namesOf(user: string): StateList {
    return new StateList((page) => this.file("memberships", `${page}\n${user}`));
  }

  /** The directories of the keys that these keys have replaced, newest first. */
  async earlier(): Promise<Directory[]> {
    const { earlierOwners = [] }: Summary = await (await this.summary()).load();
    return earlierOwners.map((address) => new Directory(this.store, address));
  }

  /** Makes the names, deletions and set-wide removals of other keys count for these keys. */
  async inherit(other: Directory): Promise<void> {
    if (other.address === this.address) return;
    const addresses = [other, ...(await other.earlier())].map(({ address }) => address);
    await (await this.summary()).change((summary: Summary) => {
      const all = new Set([...addresses, ...(summary.earlierOwners ?? [])]);
      summary.earlierOwners = [...all].filter((address) => address !== this.address);
    });
  }

  /** Adds a stream's new members to {@link namesOf}, if it belongs to a stream set. Members are only ever appended. */
  async indexMembers(file: Pick<StateFile, "change">, { name, members, indexedMembers }: StreamState): Promise<void> {
    if (name === undefined || indexedMembers === undefined || indexedMembers >= members.length) return;
    for (const { user } of members.slice(indexedMembers)) await this.namesOf(user).add(name);
    await file.change((state) => {
      state.indexedMembers = Math.max(state.indexedMembers ?? 0, members.length);
    });
  }

  /** Makes a stream part of the stream set. */
  async enlist(file: StateFile, name: string): Promise<void> {
    const state = await file.change((stored) => {
      stored.name ??= name.normalize();
      stored.indexedMembers ??= 0;
      return stored;
    });
    await this.indexMembers(file, state);
  }

  async file(kind: string, id: string | number): Promise<StateFile> {
    return new StateFile(this.store, await sha256Hex(entryName(this.address, kind, id)));
  }
}
