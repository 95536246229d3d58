/** The streams that have had one name. The record outlasts their provider, and leads from the name to a successor. */
import { bytesToHex } from "../common/hex.js";
import { toNumbers } from "./config.js";
import { adminError } from "./error.js";
import { checkOwnerKeys, type OwnerKeys } from "./keys.js";
import type { Platform } from "./platform.js";
import { openState, type StateFile, type StateStore } from "./state.js";
import type { StreamClass, StreamRecord } from "./types.js";

export interface NamedStream {
  context: string;
  streamId: string;
  class: StreamClass;
  encrypted: boolean;
  config: Record<string, number>;
  isSuccessor?: boolean;
  /** The latest URLs under which it was opened. Releases up to 0.3.0 stored none. */
  nodes?: string[];
}

export interface StartedRecovery {
  source: NamedStream;
  isLost: boolean;
  /** Sixteen hexadecimal digits. */
  successorNonce: string;
}

export interface NameState {
  /** Oldest first. */
  streams?: NamedStream[];
  recovery?: StartedRecovery;
}

const MAX_NODES = 8;

const countSuccessors = (streams: NamedStream[] = []): number => streams.filter((it) => it.isSuccessor).length;

export class NameRecord {
  private constructor(private readonly file: StateFile) {}

  static async open(
    platform: Platform,
    { keys, name, state }: { keys: OwnerKeys; name: string; state?: StateStore | string },
  ): Promise<NameRecord> {
    const text = `remuda/name-record/v1\n${checkOwnerKeys(keys).owner}\n${name.normalize()}`;
    const key = bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text))));
    return new NameRecord(openState(platform, state, key));
  }

  static describe(context: string, { streamId, deliveryClass, encrypted, config }: StreamRecord): NamedStream {
    return { context, streamId, class: deliveryClass, encrypted, config: toNumbers(config) };
  }

  async streams(): Promise<NamedStream[]> {
    return (await this.file.load()).streams ?? [];
  }

  /** The id of the latest successor on this chain, if there is one. */
  async successor(context: string): Promise<string | undefined> {
    return (await this.streams()).filter((it) => it.context === context && it.isSuccessor).at(-1)?.streamId;
  }

  /** Writes only if the stream or its URL is new, or its configuration has changed. */
  async add(
    context: string,
    record: StreamRecord,
    { node, isSuccessor }: { node: string; isSuccessor: boolean },
  ): Promise<void> {
    const known = await this.streams();
    const earlier = known.find(({ streamId }) => streamId === record.streamId)?.nodes ?? [];
    const nodes = [...new Set([...earlier, node])].slice(-MAX_NODES);
    const entry = { ...NameRecord.describe(context, record), nodes, ...(isSuccessor && { isSuccessor }) };
    const withEntry = (streams: NamedStream[] = []): NamedStream[] =>
      streams.some(({ streamId }) => streamId === entry.streamId)
        ? streams.map((it) => (it.streamId === entry.streamId ? { ...it, ...entry } : it))
        : [...streams, entry];
    if (JSON.stringify(withEntry(known)) === JSON.stringify(known)) return;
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

  /** Returns the recovery that was started first. Throws if one has finished since `successorCount` gave `successors`. */
  begin(recovery: StartedRecovery, successors: number): Promise<StartedRecovery> {
    return this.file.change((state) => {
      if (countSuccessors(state.streams) !== successors)
        throw adminError("admin/not-confirmed", "another recovery of this stream has finished meanwhile");
      state.recovery ??= recovery;
      return state.recovery;
    });
  }

  finish(): Promise<void> {
    return this.file.change((state) => {
      delete state.recovery;
    });
  }
}
