/** The part of a client that documents and copies read lanes through. */
import { RemudaError } from "../../../common/error.js";
import { errorData } from "../../../common/worker-error.js";
import type {
  AuditItem,
  FollowSpec,
  Heads,
  HeadsQuery,
  HistoryPage,
  Judgement,
  LaneCoverage,
  LaneHead,
  OpenedSnapshot,
  OutlinePart,
  OutlineQuery,
  Permissions,
  PlaceKey,
  Span,
  SummaryQuery,
} from "../../store/types.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";
import { type Replay, type Replayed, replay } from "./replay.js";

export interface StoreClient {
  /** Whether records are signed and checked. */
  readonly hasAuthors: boolean;
  permissions(signal?: AbortSignal): Promise<Permissions>;
  /** The unverified answer of the route `open`. */
  bundle(query: string, signal: AbortSignal): Promise<Uint8Array>;
  /** Verifies `answer` if it is given, and asks the provider otherwise. `history` does the same with `page`. */
  heads(query: HeadsQuery, answer?: Uint8Array, signal?: AbortSignal): Promise<Heads>;
  history(lane: string, after: PlaceKey, page?: Uint8Array, signal?: AbortSignal): Promise<HistoryPage>;
  /** Reads one page of the outline. It needs a grant of all lanes. */
  outline(query: OutlineQuery, signal?: AbortSignal): Promise<OutlinePart>;
  /** The first spans of each lane by the owner's summary. A lane may get none. */
  summary(lanes: SummaryQuery[], signal?: AbortSignal): Promise<Span[][]>;
  /** The documents that have records after their snapshot, or a snapshot under an earlier key. */
  dueLanes(): Promise<{ generation: number; lanes: LaneHead[]; idle?: string[] }>;
  getSnapshot(lane: string): Promise<Uint8Array | null>;
  putSnapshot(lane: string, file: Uint8Array): Promise<void>;
  openSnapshot(lane: string, file: Uint8Array): Promise<OpenedSnapshot>;
  sealSnapshot(lane: string, receipt: Uint8Array, content: Uint8Array, generation: number): Promise<Uint8Array>;
  /** Starts a subscription whose batches are `followed` events of the client. */
  follow(spec: FollowSpec): Promise<unknown>;
  unfollow(id: string): Promise<unknown>;
  replay(options: Replay): Promise<Replayed>;
  /** Asks the lane reader in WebAssembly. Without a replay, it only says where one must start. */
  judge(lanes: LaneCoverage[], replayed?: Pick<Replayed, "steps">): Promise<Judgement>;
  /** Whether a claim says that a lane has no record at a place. */
  denies(claim: string, lane: string, place: PlaceKey): Promise<boolean>;
  /**
   * Stores signed objects that contradict each other, and resolves to `error` with that `evidence`.
   * With `rival`, it adds what the provider's history has at that place.
   */
  withEvidence(error: RemudaError, items: AuditItem[], rival?: [lane: string, place: PlaceKey]): Promise<RemudaError>;
  wait(ms: number): Promise<void>;
}

type Reads =
  | "permissions"
  | "getBundle"
  | "heads"
  | "history"
  | "dueLanes"
  | "subscribe"
  | "unsubscribe"
  | "judgeLanes"
  | "denies"
  | "outline"
  | "summary"
  | "keepEvidence";
type Snapshots = `${"get" | "put" | "open" | "seal"}Snapshot`;

export function storeClient(remuda: Remuda): StoreClient {
  const port: Port<Reads | Snapshots> = remuda.port;
  return {
    get hasAuthors(): boolean {
      return Boolean(remuda.session.authors);
    },
    permissions: (signal) => port.call("permissions", [], signal),
    bundle: (query, signal) => port.call("getBundle", [query], signal),
    heads: (query, answer, signal) => port.call("heads", [query, answer], signal),
    history: (lane, after, page, signal) => port.call("history", [lane, after, page], signal),
    outline: (query, signal) => port.call("outline", [query], signal),
    summary: (lanes, signal) => port.call("summary", [lanes], signal),
    dueLanes: () => port.call("dueLanes", []),
    getSnapshot: (lane) => port.call("getSnapshot", [lane]),
    putSnapshot: (lane, file) => port.call("putSnapshot", [lane, file]),
    openSnapshot: (...args) => port.call("openSnapshot", args),
    sealSnapshot: (...args) => port.call("sealSnapshot", args),
    follow: (spec) => port.call("subscribe", [spec]),
    unfollow: (id) => port.call("unsubscribe", [id]),
    replay: (options) => replay(remuda, options),
    judge: (lanes, replayed) => port.call("judgeLanes", [lanes, replayed?.steps ?? []]),
    denies: (claim, lane, place) => port.call("denies", [claim, place + lane]),
    withEvidence: (error, items, rival) =>
      port
        .call("keepEvidence", [errorData(error), items, rival])
        .then(async (evidence) => {
          // This waits for the write, because a page may reload as soon as it learns of the failure.
          await Promise.allSettled([remuda.evidence()]);
          return new RemudaError({ ...errorData(error), evidence });
        })
        // The failure itself must be reported, even if the worker has just ended.
        .catch(() => error),
    wait: (ms) => remuda.wait(ms),
  };
}
