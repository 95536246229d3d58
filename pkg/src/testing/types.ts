import type { FailureCode } from "../common/codes.js";
import type { Lie } from "./lies.js";

/**
 * How a provider for tests is started. The defaults are those of `remuda-dev-provider serve --help`.
 * The settings of a stream, such as `class`, are for the built-in stream. An application's stream has its own.
 */
export interface ProviderOptions {
  /** Default `fast`. */
  class?: "fast" | "standard";
  /** Encrypted payloads and a key stream. Default false. */
  encrypted?: boolean;
  /** Lanes beside the default lane. Default 8, at most 4,096. */
  lanes?: number;
  /** Records a second that it writes by itself. Default 0. */
  writer?: number;
  /** How long each batch of a fast stream stays provisional, in milliseconds: 1 to 1,000. By default, a batch closes 100 ms after the last one, or at once if that has passed. */
  batchMs?: number;
  batchRecords?: number;
  /** Milliseconds after which records are pruned. */
  retentionMs?: number;
  retainedBytes?: number;
  maxLanes?: number;
  /** Milliseconds between blocks. Default 10,000. */
  blockMs?: number;
  /** The longest that a long-poll request is held, in milliseconds. Default 20,000. */
  pollMs?: number;
  /** The longest life of a session, in milliseconds. Default one hour. */
  sessionMs?: number;
  lie?: Lie | readonly Lie[];
  /** Honest frames that each holder is served before a lie. Default 3. */
  lieAfter?: number;
}

/** What goes wrong without anybody lying. What is left out stays as it is. */
export interface Fault {
  /** Every open connection and waiting request ends. */
  cut?: true;
  /** No request is answered and no connection accepted, until it is false or the provider restarts. */
  offline?: boolean;
  /** Milliseconds that each frame and each range read waits. */
  delayMs?: number;
  /** The next request is refused with this `provider/…` code, or its number in CIP-39 §17. With `times`, that many are. */
  refuse?: number | FailureCode | { code: number | FailureCode; times: number };
  /** What is wrong between the provider and its chain node; null mends it. */
  node?: "behind" | "unreachable" | "inconsistent" | null;
}

/** A change on the chain, finalized with one more block. */
export type ChainOperation =
  | "advance"
  | "rotate-admin"
  | "rotate-provider"
  | "bump-authorization"
  | "activate-generation"
  | "set-rotation-key"
  | "suspend"
  | "resume"
  | "close"
  | "expire";

/** One step of a script: each thing that it names, in this order. */
export interface Step {
  /** Milliseconds after the step before. Default 0. */
  afterMs?: number;
  fault?: Fault;
  /** None: the truth. */
  lie?: Lie | readonly Lie[];
  chain?: ChainOperation;
  write?: { lane: string; text: string; times?: number };
  /** Ends it as SIGKILL ends a process, and starts it over what was durable. */
  restart?: true;
}

/** A lane that a test provider creates at its start. */
export interface Lane {
  id: string;
  name: string;
}

/** What a grant allows. */
export interface GrantOptions {
  /** Default `APPEND`, `CONSUME`, `REPLAY`. */
  verbs?: readonly ("APPEND" | "CONSUME" | "ACKNOWLEDGE" | "REPLAY" | "GROUP_ADMIN" | "REDRIVE" | "LANE_ADMIN")[];
  /** Names or ids. Default every lane. */
  lanes?: readonly string[];
  /** Milliseconds. Default one hour. */
  ttlMs?: number;
}
