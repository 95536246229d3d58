/** This tab's unsettled appends. Any tab writes to the outbox, and the leader sends from it. */
import type { Client } from "../../generated/client/remuda_client.js";
import type { ServiceContext } from "../runtime/service.js";
import type { Layer, Link } from "../runtime/supervisor.js";
import type { ClientEvent, Enqueued, TabMessage } from "./events.js";
import type { KeyWait } from "./key-wait.js";
import type { AppendEvent, AppendRecord, AppendState, OutboxEntry } from "./types.js";

/** How often a follower reminds the leader of queued appends. */
const REMIND_MS = 5_000;
const PAGE_BYTES = 1 << 20;

export class OwnAppends {
  #layer: Layer | undefined;
  readonly #client: Client;
  readonly #context: ServiceContext;
  /** The state that the page was last told, by entry. */
  readonly #states = new Map<bigint, AppendState | null>();
  readonly #keyWait: KeyWait | null;
  #remindedAtMs = 0;
  /** The entries that earlier workers stored, by message id. It is read for the first retry. */
  #earlier: Promise<Map<string, bigint>> | undefined;

  constructor(
    client: Client,
    context: ServiceContext,
    keyWait: KeyWait | null,
    private readonly settlesHolds: boolean,
  ) {
    this.#client = client;
    this.#context = context;
    this.#keyWait = keyWait;
  }

  /** Puts a layer between the page and the outbox. It gets the calls of `append`, and their events. */
  use(layer: Layer): Link {
    this.#layer = layer;
    return {
      call: (_, args) => this.#append(...(args as [AppendRecord, boolean])),
      deliver: (event) => this.#context.emit(event),
    };
  }

  /** `isRetry` says that an earlier worker may have stored the record before it lost the database. */
  append(record: AppendRecord, isRetry: boolean): Promise<Enqueued> {
    return (
      (this.#layer?.send("append", [record, isRetry]) as Promise<Enqueued> | undefined) ?? this.#append(record, isRetry)
    );
  }

  async #append(record: AppendRecord, isRetry: boolean): Promise<Enqueued> {
    if (isRetry) this.#earlier ??= this.#readEntries();
    // Later appends wait too, so that they stay in order.
    const entry = this.#earlier && (await this.#earlier).get(record.messageId ?? "");
    if (isRetry && entry) {
      // The page makes its ticket from the reply, so the state must follow that.
      setTimeout(() => this.watch([entry]).catch((thrown: unknown) => this.#context.report(thrown)));
      return { entry, messageId: record.messageId as string };
    }
    const enqueue = (): Promise<Enqueued> => this.#client.enqueue(record, this.settlesHolds);
    const enqueued = await (this.#keyWait?.run(enqueue) ?? enqueue());
    this.#states.set(enqueued.entry, "queued");
    // The page emits this event itself, so that the replies to a burst stay in one message.
    this.#context.broadcast({
      type: "queued",
      entry: enqueued.entry,
      messageId: enqueued.messageId,
    } satisfies TabMessage);
    this.wakeLeader();
    return enqueued;
  }

  /** Takes over the appends of the page's previous worker. */
  watch(entries: bigint[]): Promise<void> {
    for (const entry of entries) this.#states.set(entry, null);
    return this.poll();
  }

  update(event: AppendEvent): void {
    const { entry, state, failure } = event;
    if (state === "durable" || failure) this.#states.delete(entry);
    else if (this.#states.has(entry)) this.#states.set(entry, state);
    this.#emit(event);
  }

  /** A tab has changed held entries. `events` are of those that have ended. */
  decided(events: AppendEvent[]): void {
    for (const event of events) this.update(event);
    this.#emit({ type: "outbox" });
  }

  #emit(event: ClientEvent): void {
    if (this.#layer) this.#layer.deliver(event as never);
    else this.#context.emit(event);
  }

  async poll(): Promise<void> {
    for (const entry of [...this.#states.keys()]) {
      const [found]: OutboxEntry[] = await this.#client.outbox(entry - 1n, 1);
      if (!this.#states.has(entry)) continue;
      if (found?.entry !== entry) {
        if (await this.#client.hasSuccessor()) return this.#haltAsMoved();
        this.#states.delete(entry);
        this.#context.emit({ type: "forgotten", entry });
      } else if (this.#states.get(entry) !== found.state) {
        const { messageId, state, record, failure } = found;
        this.update({ type: "append", entry, messageId, state, record, failure });
      }
    }
    if (![...this.#states.values()].includes("queued") || Date.now() - this.#remindedAtMs < REMIND_MS) return;
    this.#remindedAtMs = Date.now();
    this.wakeLeader();
  }

  /** The successor's outbox sends this tab's appends. If they looked forgotten, the application might append them again. */
  async #haltAsMoved(): Promise<void> {
    this.#states.clear();
    await this.#context.callPage("haltAsMoved");
  }

  async #readEntries(): Promise<Map<string, bigint>> {
    const entries = new Map<string, bigint>();
    try {
      // These may lie in a successor's outbox.
      for (const { messageId, entry, state } of await this.#client.heldEntries())
        if (state !== "failed") entries.set(messageId, entry);
      for (let after = 0n; ; ) {
        const page: OutboxEntry[] = await this.#client.outbox(after, PAGE_BYTES);
        if (page.length === 0) return entries;
        for (const { messageId, entry, state } of page) {
          if (state !== "failed") entries.set(messageId, entry);
          after = entry;
        }
      }
    } catch (thrown) {
      this.#earlier = undefined;
      throw thrown;
    }
  }

  wakeLeader(): void {
    if (this.#context.isLeader) this.#client.enqueued();
    else this.#context.broadcast({ type: "enqueued" } satisfies TabMessage);
  }
}
