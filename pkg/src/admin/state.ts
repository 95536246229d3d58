/** The owner's own record of a stream: members, unfinished rotations and migration. It holds no secret. */
import { describe } from "../common/common-error.js";
import { adminError } from "./error.js";

/** Durable strings by key. `set` must resolve only once the value is stored. */
export interface StateStore {
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  set(key: string, value: string): unknown;
  /** Runs `task` while no other process does for this key. Without it, only one process may change the stream. */
  lock?<T>(key: string, task: () => Promise<T>): Promise<T>;
}

export interface Member {
  user: string;
  /** The X25519 public keys of the user's most recent devices. */
  memberKeys: string[];
  isRemoved: boolean;
}

export interface StreamState {
  version: 1;
  members: Member[];
  /** The highest key generation for which a batch may have been published. */
  published: number;
  /** An unfinished removal: the highest generations that the removed member may hold. */
  revoked?: { key: number; authorization: number };
  migration?: { target: string; step: "copy" | "redirect" | "close" | "done"; result?: MigrationResult };
}

export interface MigrationResult {
  /** Records that were copied, then read back and verified. Zero with a custom `copy`. */
  records: number;
  /** True if retention had already removed older records. */
  hasGap: boolean;
  /** The new id of each lane, by its old id. Named lanes keep their names. */
  lanes: Record<string, string>;
}

export type Save = () => Promise<void>;

export class StateFile {
  readonly #store: StateStore;
  #turn: Promise<unknown> = Promise.resolve();
  readonly isDurable: boolean;

  constructor(
    store: StateStore | undefined,
    private readonly streamId: string,
  ) {
    this.#store = store ?? new Map<string, string>();
    this.isDurable = store !== undefined;
  }

  load(): Promise<StreamState> {
    return guarded(async () => {
      const text = await this.#store.get(this.streamId);
      const state: StreamState =
        typeof text === "string" ? JSON.parse(text) : { version: 1, members: [], published: 0 };
      if (state.version !== 1) throw new Error(`version ${state.version} needs a newer release of Remuda`);
      return state;
    });
  }

  /** Runs tasks one at a time, each on freshly loaded state. Only `save` stores a change. */
  update<T>(task: (state: StreamState, save: Save) => Promise<T>): Promise<T> {
    const run = async (): Promise<T> => {
      const state = await this.load();
      return task(state, () => guarded(async () => void (await this.#store.set(this.streamId, JSON.stringify(state)))));
    };
    const result = this.#turn.then(() => this.#store.lock?.(this.streamId, run) ?? run());
    this.#turn = Promise.allSettled([result]);
    return result;
  }
}

function guarded<T>(task: () => Promise<T>): Promise<T> {
  return task().catch((thrown: unknown) => Promise.reject(adminError("admin/state", describe(thrown), thrown)));
}
