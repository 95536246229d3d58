/** The part of a client that documents and copies read lanes through. */
import type { Remuda } from "../remuda.js";
import { type Replay, type Replayed, replay } from "./replay.js";
import type {
  FollowSpec,
  Heads,
  HeadsQuery,
  HistoryPage,
  Judgement,
  LaneCoverage,
  LaneHead,
  OpenedSnapshot,
  Permissions,
  PlaceKey,
} from "./types.js";

export interface StoreClient {
  /** Whether records are signed and checked. */
  readonly hasAuthors: boolean;
  permissions(signal?: AbortSignal): Promise<Permissions>;
  /** The unverified answer of the route `open`. */
  bundle(query: string, signal: AbortSignal): Promise<Uint8Array>;
  /** Verifies `answer` if it is given, and asks the provider otherwise. `history` does the same with `page`. */
  heads(query: HeadsQuery, answer?: Uint8Array, signal?: AbortSignal): Promise<Heads>;
  history(lane: string, after: PlaceKey, page?: Uint8Array, signal?: AbortSignal): Promise<HistoryPage>;
  /** The documents that have records after their snapshot, or a snapshot under an earlier key. */
  dueLanes(): Promise<{ generation: number; lanes: LaneHead[] }>;
  getSnapshot(lane: string): Promise<Uint8Array | null>;
  putSnapshot(lane: string, file: Uint8Array): Promise<void>;
  openSnapshot(lane: string, file: Uint8Array): Promise<OpenedSnapshot>;
  sealSnapshot(lane: string, receipt: Uint8Array, content: Uint8Array, generation: number): Promise<Uint8Array>;
  /** Starts a subscription whose batches are `followed` events of the client. */
  follow(spec: FollowSpec): Promise<unknown>;
  unfollow(id: string): Promise<unknown>;
  replay(options: Replay): Promise<Replayed>;
  /** Asks the lane reader in WebAssembly. Without a replay, it only says where one must start. */
  judge(lanes: LaneCoverage[], replayed?: Replayed): Promise<Judgement>;
  wait(ms: number): Promise<void>;
}

export function storeClient(remuda: Remuda): StoreClient {
  const { worker } = remuda;
  return {
    get hasAuthors(): boolean {
      return Boolean(worker.layer);
    },
    permissions: (signal) => worker.call("permissions", [], signal),
    bundle: (query, signal) => worker.call("getBundle", [query], signal),
    heads: (query, answer, signal) => worker.call("heads", [query, answer], signal),
    history: (lane, after, page, signal) => worker.call("history", [lane, after, page], signal),
    dueLanes: () => worker.call("dueLanes", []),
    getSnapshot: (lane) => worker.call("getSnapshot", [lane]),
    putSnapshot: (...args) => worker.call("putSnapshot", args),
    openSnapshot: (...args) => worker.call("openSnapshot", args),
    sealSnapshot: (...args) => worker.call("sealSnapshot", args),
    follow: (spec) => worker.call("subscribe", [spec]),
    unfollow: (id) => worker.call("unsubscribe", [id]),
    replay: (options) => replay(remuda, options),
    judge: (lanes, replayed) => worker.call("judgeLanes", [lanes, replayed?.links ?? [], replayed?.floor ?? ""]),
    wait: (ms) => remuda.wait(ms),
  };
}
