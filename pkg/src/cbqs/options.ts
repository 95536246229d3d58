/** What a stream's worker opens with. */
import type { MemberKey } from "../keys/agreement.js";
import type { ServiceOptions } from "../runtime/service.js";
import type { AuthorCertificate } from "./author-types.js";
import type { GroupSpec } from "./group-types.js";
import type { FollowSpec } from "./store/types.js";
import type { DataKey, OwnerFacts, Status, SubscriptionSpec, TailSpec } from "./types.js";

/** What the worker opens. A signer that is no key stays in the page, as does what renews grants: both are asked by messages. */
export interface WorkerOptions extends ServiceOptions {
  database: string;
  storage: "durable" | "memory";
  user: string;
  /** False for a user whose named key is newer than any data of database version 2. */
  mayAdopt: boolean;
  context: string;
  streamId: string;
  nodes: string[];
  quorum: number | null;
  endpoints: string[];
  allowLoopback: boolean;
  providerKey: string | null;
  /** Whether the page reads the chain. */
  readsChain: boolean;
  /** See `ConnectOptions`. */
  readsEarly?: boolean | undefined;
  transport?: string | undefined;
  authority: string | null;
  facts?: OwnerFacts | undefined;
  certificate?: AuthorCertificate | undefined;
  /** Whether the client has had a worker before. It may then have missed a grant or a key. */
  isRestart?: boolean;
  /** Whether the user's sign-in has ended since `grant` was issued. The worker then waits for another. */
  isSuspended?: boolean;
  /** Whether the page listens to `batch` or `signed`. */
  wantsBatches?: boolean;
  /** Whether the page has started before the endpoint had confirmed its user. */
  isUnconfirmed?: boolean;
  hasAuthors?: boolean;
  laneNames: boolean;
  dataKeys: readonly DataKey[] | null;
  grant: Uint8Array;
  /** The key stream, and the member who follows it. */
  keyStream: { memberKey: MemberKey; grant: Uint8Array; renewsGrant: boolean; onlyPublishes: boolean } | null;
  key: CryptoKey | null;
  renewsGrant: boolean;
  /** Whether the page decides about void appends. */
  returnsVoid: boolean;
  /** Whether appends of another encryption generation are sealed anew. */
  reseals: boolean;
}

/** What is received: verified and kept, painted, or leased. */
export type AnySpec = SubscriptionSpec | TailSpec | GroupSpec | FollowSpec;

/** What is known before a worker has said anything. */
export const UNKNOWN: Status = {
  connection: "idle",
  retryAtMs: null,
  transport: null,
  storage: "ready",
  subscriptions: [],
  outbox: { queued: 0, sent: 0, provisional: 0, void: 0, failed: 0 },
  watermarks: null,
  clockOffsetMs: 0,
  halted: null,
};
