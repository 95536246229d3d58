/** The streams that have had one name. The record outlasts their provider, and leads from the name to a successor. */
import { toNumbers } from "../base/config.js";
import { adminError } from "../base/error.js";
import type { StreamClass, StreamRecord } from "../base/types.js";
import type { StreamState } from "./state.js";
import type { StateList } from "./state-list.js";

/** The provider at which a stream was opened. */
interface Host {
  usualNode: string;
  context(): Promise<string>;
  tokenDigest(streamId: string): Promise<string>;
}

export interface NamedStream {
  context: string;
  streamId: string;
  class: StreamClass;
  encrypted: boolean;
  config: Record<string, number>;
  isSuccessor?: boolean;
  /** The latest URLs under which it was opened. Releases up to 0.3.0 stored none. */
  nodes?: string[];
  /** Recognises the operator token with which it was last opened. */
  tokenDigest?: string;
}

export interface StartedRecovery {
  /** The stream that is copied. */
  source: NamedStream;
  /** The stream that is replaced, if the provider has only an earlier one. */
  replaces?: string;
  isLost: boolean;
  /** Sixteen hexadecimal digits. */
  successorNonce: string;
  /** The number from which the nonce derives. Release 0.4.0 stored none. */
  salt?: number;
  /** The provider's last start before it began. Release 0.5.0 stored none. */
  providerStart?: number | undefined;
}

export interface NameState {
  /** The name as `createStream` first got it. Names with one normal form share a stream id, so only this one may use it. */
  spelling?: string;
  /** Oldest first. */
  streams?: NamedStream[];
  recovery?: StartedRecovery;
  /** The ids of all streams into which a recovery has begun to copy. */
  copies?: string[];
  /** The last recovery of all tenants that has finished with this one. */
  recoveredIn?: string;
}

/** Every entry of the state has the few required fields of a stream's entry. */
export type NameEntry = StreamState & NameState;

interface NameFile {
  load(): Promise<NameEntry>;
  migrate(): Promise<NameEntry | null>;
  change<T>(mutate: (entry: NameEntry) => T): Promise<T>;
}

const MAX_NODES = 8;

const countSuccessors = (streams: NamedStream[] = []): number => streams.filter((it) => it.isSuccessor).length;

export class NameRecord {
  constructor(
    readonly file: NameFile,
    readonly name: string,
    private readonly allNames: StateList,
  ) {}

  static describe(context: string, { streamId, deliveryClass, encrypted, config }: StreamRecord): NamedStream {
    return { context, streamId, class: deliveryClass, encrypted, config: toNumbers(config) };
  }

  /** Throws `admin/stream-exists` if the record belongs to another spelling of the name. */
  async streams(): Promise<NamedStream[]> {
    const { spelling = this.name, streams = [] } = await this.file.load();
    requireSameName(spelling, this.name);
    return streams;
  }

  /** Reserves the record for this spelling. */
  async claim(): Promise<void> {
    const spelling =
      (await this.file.load()).spelling ?? (await this.file.change((state) => (state.spelling ??= this.name)));
    requireSameName(spelling, this.name);
  }

  /** The name as it was claimed. */
  async spelling(): Promise<string> {
    return (await this.file.load()).spelling ?? this.name;
  }

  /** Writes only if the stream, its URL or its token is new, or its configuration has changed. */
  async add(chain: Host, record: StreamRecord, isSuccessor: boolean): Promise<void> {
    const known = await this.streams();
    const earlier = known.find(({ streamId }) => streamId === record.streamId)?.nodes ?? [];
    const entry = {
      ...NameRecord.describe(await chain.context(), record),
      nodes: [...new Set([...earlier, chain.usualNode])].slice(-MAX_NODES),
      tokenDigest: await chain.tokenDigest(record.streamId),
      ...(isSuccessor && { isSuccessor }),
    };
    const withEntry = (streams: NamedStream[] = []): NamedStream[] =>
      streams.some(({ streamId }) => streamId === entry.streamId)
        ? streams.map((it) => (it.streamId === entry.streamId ? { ...it, ...entry } : it))
        : [...streams, entry];
    if (JSON.stringify(withEntry(known)) === JSON.stringify(known)) return;
    // Only this release writes digests, and it lists the name first.
    if (!known.some(({ tokenDigest }) => tokenDigest)) await this.allNames.add(this.name.normalize());
    await this.file.change((state) => {
      state.streams = withEntry(state.streams);
    });
  }

  async recovery(): Promise<StartedRecovery | undefined> {
    return (await this.file.load()).recovery;
  }

  async successorCount(): Promise<number> {
    return countSuccessors(await this.streams());
  }

  /** Returns the recovery that was started first, unless that is `outdated`. Throws if one has finished since `successorCount` gave `successors`. */
  begin(recovery: StartedRecovery, successors: number, outdated?: StartedRecovery): Promise<StartedRecovery> {
    return this.file.change((state) => {
      if (countSuccessors(state.streams) !== successors)
        throw adminError("admin/not-confirmed", "another recovery of this stream has finished meanwhile");
      if (state.recovery?.successorNonce === outdated?.successorNonce) delete state.recovery;
      state.recovery ??= recovery;
      return state.recovery;
    });
  }

  addCopy(streamId: string): Promise<void> {
    return this.file.change((state) => {
      state.copies = [...new Set([...(state.copies ?? []), streamId])];
    });
  }

  finish(): Promise<void> {
    return this.file.change((state) => {
      delete state.recovery;
    });
  }
}

/** The message escapes both names, because they may look the same. */
export function requireSameName(stored: string, given: string): void {
  const escaped = (name: string): string =>
    JSON.stringify(name).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  if (stored !== given)
    throw adminError("admin/stream-exists", `${escaped(given)} would share the stream of ${escaped(stored)}`);
}
