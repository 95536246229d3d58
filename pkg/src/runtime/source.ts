/** The base class of feeds, broadcasts and topics: their status, events and iterators in the page. */

import type { Abortable } from "../common/abort.js";
import { abortable } from "../common/abort.js";
import { toUrl } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import type { Failure } from "../common/failure.js";
import type { Profile } from "../common/profile.js";
import { TypedEventTarget } from "../common/typed-event-target.js";
import type { Numbered } from "./items.js";
import { ItemIterator } from "./items.js";
import type { Methods } from "./rpc.js";
import type { Role, ServiceOptions } from "./service.js";
import { Sessions, type UserSession } from "./sign-out/sessions.js";
import type { CommonStatus, DialOptions, ItemsOptions, SourceStanding, StorageOptions } from "./source-types.js";
import type { Spawn } from "./supervisor.js";
import { Supervisor } from "./supervisor.js";

export type SourceOptions = ServiceOptions & { endpoint: string; userSession?: UserSession | undefined } & Record<
    string,
    unknown
  >;

/** The members that every kind of source is opened with. `folder` is its storage in Node. */
export function commonOptions(
  options: StorageOptions & DialOptions & { sessions?: Sessions },
  scheme?: "ws",
  folder?: Profile,
): SourceOptions {
  return {
    userSession: (options.sessions ?? new Sessions(options, folder)).of(options.user ?? "default"),
    database: options.database ?? "remuda",
    // Node has replaced a path, and the worker refuses one.
    storage: (options.storage ?? "durable") as ServiceOptions["storage"],
    user: options.user ?? "default",
    endpoint: toUrl(options.endpoint, "endpoint", scheme),
    allowLoopback: options.allowLoopback ?? false,
  };
}

/** What the worker sends. */
export type SourceEvent =
  | { type: "status"; status: CommonStatus }
  | { type: "stored"; lastItem: bigint }
  | { type: "failure"; failure: Failure }
  | { type: "messages" | "access-required" | "cursor-too-old" | "equivocation" | "cancelled" };

/** The events of every source, by name. */
export interface SourceEvents<Status> {
  status: CustomEvent<Status>;
  role: CustomEvent<Role>;
  /** Items up to this one are durable. */
  stored: CustomEvent<bigint>;
  /** An answer was refused or a connection ended; the status says whether it goes on by itself. */
  failure: CustomEvent<Failure>;
}

/**
 * A source that runs in a worker. Of several tabs that open it on one database one is the `owner` and runs it; all of them see the same
 * items.
 */
export class Source<Status extends CommonStatus, Events extends SourceEvents<Status>>
  extends TypedEventTarget<Events>
  implements AsyncDisposable
{
  /** @internal */
  protected readonly supervisor: Supervisor;
  #status!: Status;
  readonly #watchers = new Set<() => void>();

  /** @internal `methods` are what the worker may call in the page. */
  protected constructor(spawn: Spawn, { userSession: session, ...options }: SourceOptions, methods: Methods = {}) {
    super();
    this.supervisor = new Supervisor(spawn, {
      options,
      session,
      methods,
      event: (event: SourceEvent) => this.#happened(event),
      role: (role) => this.#emit("role", role),
      failure: (error) => this.#emit("failure", error.toFailure()),
      halted: (error) => this.#setStatus({ ...this.#status, state: "failed", failure: error.toFailure() }),
      restarting: () => this.#setStatus({ ...this.#status, state: "idle" }),
      restarted: async () => this.#wake(),
    });
  }

  /** The state of the source, as last reported. */
  get status(): Status {
    return this.#status;
  }

  /** Whether this tab runs the source. An owner that was frozen, restarted or has failed may become a follower. */
  get role(): Role {
    return this.supervisor.role;
  }

  /** @internal */
  protected async start(abort: Abortable): Promise<this> {
    try {
      await abortable(abort, () => this.supervisor.open());
      return this;
    } catch (thrown) {
      await this.close();
      throw thrown;
    }
  }

  /** @internal Why nothing more will come. */
  protected get failure(): Failure | null {
    return this.#status.state === "failed" ? this.#status.failure : null;
  }

  /** @internal Waits until something may have changed, or for `atMostMs`. */
  protected async changed(atMostMs: number, signal?: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(done, atMostMs);
      const watchers = this.#watchers;
      watchers.add(done);
      signal?.addEventListener("abort", done);
      function done() {
        clearTimeout(timer);
        watchers.delete(done);
        signal?.removeEventListener("abort", done);
        resolve();
      }
    });
  }

  /** @internal Items of the database, then those that come. */
  protected iterate<T extends Numbered>(
    { after = 0n, signal }: ItemsOptions,
    read: (after: bigint, maxBytes: number) => Promise<T[]>,
  ): ItemIterator<T> {
    // An `after` that was never reached only waits. One that was stored and is gone would skip the items of a new database.
    let wasStored = false;
    let checkedGeneration: number | null = null;
    const readOrThrow = async (from: bigint, maxBytes: number): Promise<T[]> => {
      const items = await read(from, maxBytes);
      wasStored ||= items.length > 0;
      if (items.length > 0 || checkedGeneration === this.supervisor.generation) return items;
      checkedGeneration = this.supervisor.generation;
      const { lastItem } = (await this.supervisor.call("standing", [])) as SourceStanding;
      if (wasStored && lastItem < from)
        throw RemudaError.client("client/items-gone", `the last item is ${lastItem}, not ${from}`);
      wasStored = lastItem >= from;
      return items;
    };
    const source = {
      acquire: async () => "",
      release: () => undefined,
      read: (_: string, from: bigint, maxBytes: number) => readOrThrow(from, maxBytes),
      watch: (_: string, changed: () => void) => {
        this.#watchers.add(changed);
        return () => this.#watchers.delete(changed);
      },
      failure: (): Failure | null => this.failure,
      isClosed: () => this.supervisor.isClosed,
    };
    return new ItemIterator<T>(source, after, signal);
  }

  /**
   * Ends the source in this tab; iterators end, pending calls are rejected with `client/closed`. Another tab that has it open takes it
   * over. Throws nothing; closing twice is closing once.
   */
  async close(): Promise<void> {
    const { isClosed } = this.supervisor;
    const closing = this.supervisor.close();
    if (!isClosed) this.#setStatus({ ...this.#status, state: "closed" });
    await closing;
  }

  /** Closes it at the end of its scope: `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #happened(event: SourceEvent): void {
    switch (event.type) {
      case "status":
        this.#setStatus(event.status as Status);
        break;
      case "stored":
        this.#emit("stored", event.lastItem);
        this.#wake();
        break;
      case "failure":
        this.#emit("failure", event.failure);
        break;
      case "messages":
        this.#wake();
        break;
      default:
        this.#emit(event.type, event);
    }
  }

  #setStatus(status: Status): void {
    this.#status = status;
    this.#emit("status", status);
    this.#wake();
  }

  #wake(): void {
    for (const changed of [...this.#watchers]) changed();
  }

  #emit(type: string, detail: unknown): void {
    this.dispatchEvent(new CustomEvent(type, { detail }));
  }
}
