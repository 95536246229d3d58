/** The contract between the runtime and a protocol. */

import type { ErrorData } from "../common/error.js";
import { isDurable } from "../keys/user-store.js";
import type { Call, Methods, Reply } from "./rpc.js";
import type { Alternative, Obstacle } from "./takeover.js";

/** `owner`: this tab holds the connection. `follower`: another one of this origin does, and this one reads the same database. */
export type Role = "owner" | "follower";

/** What every protocol opens with. */
export interface ServiceOptions {
  database: string;
  storage: "durable" | "memory";
  /** Null for data that belongs to no user. */
  user: string | null;
  /** In a worker: the id of the user's session. The database refuses every write after its end. */
  session?: string | undefined;
  /** The name of the device keys, for a client of an access endpoint. */
  keyName?: string | undefined;
  /** A stream, and digests of its access URL and of the rights that this grants. Clients that differ in both cannot share a grant. */
  route?: string[] | undefined;
}

/** A protocol's methods, by where they run and whether they may run twice. */
export interface MethodTable {
  /** Run in the calling tab, and again if its worker restarts before the reply. */
  idempotent: Methods;
  /** Run in the calling tab, at most once. */
  once: Methods;
  /** Run in the leader's tab, at most once. */
  leader: Methods;
}

/** The methods of a table, as a facade calls them. */
export type MethodsOf<Table extends MethodTable> = Table["idempotent"] & Table["once"] & Table["leader"];

/** One open stream, feed, broadcast or topic set in a worker. */
export interface Service {
  /** Tabs with the same database, user and key elect one leader. */
  key: string;
  methods: MethodTable;
  /** Runs the network until `close`. Called when this tab becomes the leader. */
  lead(): Promise<void>;
  /** Looks in the database for changes. Called regularly in followers. `hasMissed` says that a message of the leader may be lost. */
  poll(hasMissed: boolean): Promise<void>;
  /** Takes what another tab's service sent. */
  receive(message: never, from: string): void | Promise<void>;
  /** In the leader: another tab opened. */
  tabJoined(): void;
  /** In the leader: a tab that sent a message has ended. */
  tabLeft?(tab: string): void;
  /** In a follower: another tab leads now. */
  leaderChanged?(): void;
  /** In a follower: a call of this leader method waits for the result. */
  beforeForwarding?(method: string): Promise<void> | undefined;
  /** In a follower: this tab's way around an obstacle of the leader, or null if it has none. */
  alternative?(name: string, detail: unknown): Promise<Alternative | null>;
  /** Retries now. `isChanged` says that open connections may be dead. */
  online(isChanged: boolean): void;
  close(): void;
  /** Closes and starts no further write, in a worker that lives on. */
  end?(): void;
}

/** What the runtime offers a service. */
export interface ServiceContext {
  readonly tab: string;
  readonly isLeader: boolean;
  /** Present while this follower decides whether to replace a leader that cannot go on. */
  readonly takeover: Promise<void> | undefined;
  /** Says why this tab cannot go on, so that another one may lead. Null withdraws the obstacle. */
  setObstacle(name: string, obstacle: Obstacle | null): void;
  /** Sends an event to this tab's page. `topic` decides how it is batched, and defaults to the event's type. */
  emit(event: object, topic?: string): void;
  /** Sends a message to the service of one other tab, or of all. It must hold no secret. */
  broadcast(message: object, to?: string): void;
  callPage<T>(name: string, ...args: unknown[]): Promise<T>;
  callLeader<T>(name: string, ...args: unknown[]): Promise<T>;
  /** Reports an error to the page. A trap or a lost database restarts the worker. */
  report(thrown: unknown): void;
  /** Restarts the worker if this failure of its own means that the database is lost. Returns whether it did. */
  recover(failure: unknown): boolean;
  /** Stops networking for good and lets another tab lead. Stored data stays readable. */
  halt(thrown: unknown): void;
  /** Stops networking, then runs `task`. Throws `client/subscription-in-use` if another tab has the service open. */
  exclusively(task: () => Promise<void>): Promise<void>;
}

export type OpenService = (options: never, context: ServiceContext) => Promise<Service>;

/** An array is a batch (`batching.ts`). */
export type ToWorker = Call | Call[] | Reply | { type: "online"; isChanged: boolean };

/** A message of one client of a shared worker (`shared-worker.ts`). From the page, one without a message ends that client. */
export interface Envelope<Message> {
  client?: number;
  message?: Message;
}

export type FromWorker = WorkerMessage | WorkerMessage[];

export type WorkerMessage =
  | Call
  | Reply
  /** The worker listens from now on. It has missed any message that came during an `await` before that. */
  | { type: "listening" }
  /** The worker's own script, for a restart after its URL has gone. */
  | { type: "script"; script: Blob }
  | { type: "role"; role: Role }
  /** Another tab asks this one to retry now. */
  | { type: "online" }
  /** Another tab has replaced this leader, whose obstacles had these values. */
  | { type: "gave-way"; refused: Obstacle["value"][] }
  | { type: "event"; event: object }
  /** A `broken` worker must be replaced. A `halted` one still reads. */
  | { type: "failure" | "broken" | "halted"; error: ErrorData };

/** The error of a connection to the database that was closed, or has stopped working. */
export const EVICTED = {
  code: "store/evicted",
  remedy: "surface",
  meaning: "The browser deleted or closed the database.",
};

/** A reader in the page. WebAssembly sees only that it failed, so the cause is reported here. */
export function pageReader(context: ServiceContext, name: string): (request: unknown) => Promise<unknown> {
  return async (request) => {
    try {
      const answer = await context.callPage(name, request);
      context.setObstacle(name, null);
      return answer;
    } catch (thrown) {
      context.setObstacle(name, { detail: request });
      context.report(thrown);
      throw thrown;
    }
  };
}

/** A callback that has not answered in this time is an obstacle. */
const OVERDUE_MS = 30_000;

/** Waits for a callback of the page without a limit, because it may be asking the user. Another tab may lead meanwhile. */
export function awaitCallback<T>(
  context: ServiceContext,
  name: string,
  answer: Promise<T>,
  request?: unknown,
): Promise<T> {
  const timer = setTimeout(() => context.setObstacle(name, { detail: request }), OVERDUE_MS);
  return answer.finally(() => {
    clearTimeout(timer);
    context.setObstacle(name, null);
  });
}

/** A client of an access endpoint has `keyName`. Its callbacks wait for the endpoint, and its page says when that fails. Memory is not shared. */
export function watchesCallbacks(options: ServiceOptions): boolean {
  return options.keyName === undefined && isDurable(options);
}

/** A `signer` function in the page. */
export function pageSigner(
  context: ServiceContext,
  options: ServiceOptions,
): (message: Uint8Array) => Promise<Uint8Array> {
  return (message) => {
    const signature = context.callPage<Uint8Array>("sign", message);
    return watchesCallbacks(options) ? awaitCallback(context, "sign", signature, message) : signature;
  };
}

/** In a follower: makes a call that fails in the leader's page. The leader reports its own failure. */
export function tryPage(context: ServiceContext, name: string, request?: unknown): Promise<Alternative | null> {
  return context.callPage(name, request).then(
    () => ({}),
    () => null,
  );
}
