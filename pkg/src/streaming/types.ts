/** What an application sees of topics. Every u64 is a `bigint`, every id lower-case hex, every time in milliseconds. */
import type { Failure } from "../common/failure.js";
import type { FailureCode } from "../common/codes.js";
import type { CommonStatus, DialOptions, StorageOptions } from "../runtime/source-types.js";

/** A topic in lower-case hex: a kind byte, then an identifier. `topicOf` makes one. */
export type Topic = string;

/** The content of a topic: a group's messages, an installation's welcomes, or an inbox's identity updates. */
export type TopicKind = "group" | "welcome" | "identity";

/** The part of a `Worker` of `node:worker_threads` that topics use. */
export interface WorkerThread {
  postMessage(message: unknown): void;
  on(event: "message" | "error" | "exit", listener: (value: unknown) => void): unknown;
  terminate(): unknown;
}

/** Options of `openTopics`: the backend, the local storage and the worker that processes envelopes. */
export interface TopicsOptions extends StorageOptions, DialOptions {
  /** Makes the application's worker, which calls `serveTopics` of `remuda/streaming/worker`. In Node it is a worker thread. */
  worker: () => Worker | WorkerThread;
  /**
   * The header `authorization` of every request, or a function that returns it.
   * The function is called before the first request, and again whenever the backend answers UNAUTHENTICATED.
   */
  authorization?: string | (() => string | Promise<string>);
  /** Each `endpoint` has its own stored topics. After a backend has moved, pass its earlier `endpoint` to keep using them. */
  movedFrom?: string | URL;
  /** The header `x-app-version` of every request. */
  appVersion?: string;
}

/** An error status of the backend, or of a proxy in front of it. */
export interface GrpcStatus {
  /** The gRPC code, such as `UNAUTHENTICATED`. */
  code: string;
  /** The HTTP status that `code` was derived from, if the response had no gRPC status. */
  httpStatus: number | null;
  /** The reason in the status details, such as `RATE_LIMITED`. */
  reason: string | null;
  /** The client waits at least this long before it repeats the call. */
  retryAfterMs: number | null;
}

/** The scope in numbers. */
export interface TopicsStatus extends CommonStatus {
  /** Of the connection. `idle`: another tab has it, or will. It says nothing of what is processed. */
  state: "idle" | "connecting" | "connected" | "reconnecting" | "failed" | "closed";
  /** Rises with every change of what is followed. */
  generation: bigint;
  topics: number;
  /** Topics that the backend streams to us. */
  active: number;
  /** Topics that are processed through the head that they had when their stream began. */
  complete: number;
  /** Topics whose next envelope waits for something. */
  blocked: number;
  /**
   * Whether the backend streams every topic, and all are complete, including groups that were just joined.
   * It is false while an MLS group is out of step. The same in every tab.
   */
  isCaughtUp: boolean;
}

/** What an envelope, and everything behind it on its topic, waits for. */
export type Block =
  | { on: "identity"; inbox: Topic; at: bigint }
  | { on: "group-prefix"; group: Topic; through: bigint }
  | { on: "missing-state" | "unsupported" | "unresolved-pointer" };

interface Progress {
  topic: Topic;
  /** The topic's head when its stream began; null before. */
  target: bigint | null;
  /** Everything up to here is durable. */
  received: bigint;
  /** Everything up to here is applied or rejected; null of a welcome topic, whose envelopes are independent. */
  processed: bigint | null;
}

/** How far one topic has been received and processed, and what blocks it. */
export interface TopicProgress extends Progress {
  registration: "pending" | "active" | "removed";
  processing: "pending" | "complete" | "blocked" | "cancelled";
  block?: Block | null;
}

/** Every topic that is followed. */
export interface CatchUpSnapshot {
  generation: bigint;
  state: TopicsStatus["state"];
  topics: TopicProgress[];
}

/** Topics that left the scope before they were complete, as they were. Nothing of them is lost. */
export interface CancelledTopics {
  /** The scope that they were of. */
  generation: bigint;
  topics: TopicProgress[];
}

/** A topic that a sync did not get through. What is durable of it stays, and goes on. */
export interface UnfinishedTopic {
  topic: Topic;
  target: bigint | null;
  received: bigint | null;
  processed: bigint | null;
  /** Welcomes up to the target that are neither installed nor rejected. */
  unresolved: bigint[];
  cause: "deadline" | "cancelled" | "no-target" | "blocked" | "refused";
  block: Block | null;
}

/** Behind one message of one database. A sequence id or a time is none. */
export interface DeliveryCursor {
  databaseId: string;
  /** The message's number in this database; 0 is before the first. */
  deliverySequence: bigint;
}

/** A message that the processor produced from an envelope, as `Topics.messages` and `Topics.replay` yield it. */
export interface Message {
  /** The same if it is ever delivered again. */
  id: string;
  group: Topic;
  kind: "application" | "membership-change";
  content: Uint8Array;
  disappearsAtMs: number | null;
  /** Resumes behind this message. Having it acknowledges nothing. */
  deliveryCursor: DeliveryCursor;
}

/** Selects the messages that `Topics.messages` yields. */
export interface MessagesOptions {
  /** Messages of these groups alone; the progress of the others stays. Default: every group, new ones included. */
  groups?: readonly Topic[];
  /** What it does not let through is done, and does not come back when the filter changes. */
  filter?: (message: Message) => boolean;
  signal?: AbortSignal;
}

/** Selects the stored messages that `Topics.replay` yields, and where it starts. */
export interface ReplayOptions extends MessagesOptions {
  /** Where to begin. Default: with the first message that is retained. */
  from?: DeliveryCursor;
}

/** The progress of a send that is not confirmed. */
export interface SendStatus {
  number: bigint;
  /**
   * `waiting`: not prepared yet, so it can be cancelled. `sending`: the backend may have it.
   * `applied`: only its welcomes are still to be published. `refused`: it stays until it is dismissed.
   */
  state: "waiting" | "sending" | "applied" | "refused";
  /** The cause of a refusal. */
  failure: Failure | null;
}

/** A queued or refused send, from `Topics.outbox`. */
export interface UnsentEntry extends SendStatus {
  content: Uint8Array;
}

/** The backend no longer has rows that were received. The topic is read again after `sequenceId`. */
export interface RewoundTopic {
  topic: Topic;
  sequenceId: bigint;
}

/** Why a terminally rejected envelope was. */
export interface Rejection {
  sequenceId: bigint;
  reason: "validation" | "invalid-reference" | "stale-welcome" | "conflicting-welcome" | "invalid-anchor" | "expired";
  /** The processor's own reason. */
  number: number | null;
}

/** What topics fail with, beside the codes of the store and of what a backend may not say (`streaming/…`). */
export type TopicsCode = Extract<FailureCode, `${"backend" | "delivery" | "processor" | "receipt" | "send" | "sync"}/${string}`>;
