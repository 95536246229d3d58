/** This tab's unsettled appends. Any tab writes to the outbox, and the leader sends from it. */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { Layer, Link } from "../../runtime/supervisor.js";
import type { ClientEvent, Enqueued, TabMessage } from "../events.js";
import type { AppendEvent, AppendRecord, AppendState, OutboxEntry } from "../types.js";
import type { KeyWait } from "./key-wait.js";
import type { OutboxWatch } from "./outbox-watch.js";

/** How often a follower reminds the leader of queued appends. */
const REMIND_MS = 5_000;
const PAGE_BYTES = 1 << 20;
/** How much of the outbox a routine poll reads. */
const POLL_BYTES = 16 << 10;

export class OwnAppends {
  #layer: Layer | undefined;
  readonly #client: Client;
  readonly #context: ServiceContext;
  /** The state that the page was last told, by entry. */
  readonly #states = new Map<bigint, AppendState | null>();
  readonly #keyWait: KeyWait | null;
  #remindedAtMs = 0;
  /** The next routine poll continues after this entry. */
  #polledThrough = 0n;
  /** The entries that earlier workers stored, by message id. It is read for the first retry. */
  #earlier: Promise<Map<string, bigint>> | undefined;

  constructor(
    client: Client,
    context: ServiceContext,
    keyWait: KeyWait | null,
    private readonly settlesHolds: boolean,
    private readonly lists: OutboxWatch,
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
    this.lists.look("new");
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
    return this.poll(true);
  }

  update(event: AppendEvent): void {
    const { entry, state, failure } = event;
    if (state === "durable" || failure) this.#states.delete(entry);
    else if (this.#states.has(entry)) this.#states.set(entry, state);
    this.lists.takeAppend(event);
    this.#emit(event);
  }

  /** A tab has changed held entries. `events` are of those that have ended. */
  decided(events: AppendEvent[]): void {
    for (const event of events) this.update(event);
    this.lists.look("all");
    this.#emit({ type: "outbox" });
  }

  #emit(event: ClientEvent): void {
    if (this.#layer) this.#layer.deliver(event as never);
    else this.#context.emit(event);
  }

  /** Compares all unsettled appends with the outbox, or else the next page of them. Any tab can dismiss an entry or move the outbox. */
  async poll(isComplete: boolean): Promise<void> {
    const entries = [...this.#states.keys()].sort((a, b) => Number(a - b));
    const next = isComplete ? [] : entries.filter((entry) => entry > this.#polledThrough);
    let rest = next.length > 0 ? next : entries;
    while (rest.length > 0) {
      rest = await this.#comparePage(rest, isComplete ? PAGE_BYTES : POLL_BYTES);
      if (!isComplete) break;
    }
    if (![...this.#states.values()].includes("queued") || Date.now() - this.#remindedAtMs < REMIND_MS) return;
    this.#remindedAtMs = Date.now();
    this.wakeLeader();
  }

  /** Returns the entries that lie after the page. `entries` ascend. */
  async #comparePage(entries: bigint[], maxBytes: number): Promise<bigint[]> {
    const after = (entries[0] as bigint) - 1n;
    const page: OutboxEntry[] = await this.#client.outbox(after, entries.length > 1 ? maxBytes : 1);
    const through = page.at(-1)?.entry ?? (entries.at(-1) as bigint);
    this.#polledThrough = through;
    const stored = new Map(page.map((found) => [found.entry, found]));
    const covered = entries.filter((entry) => entry <= through && this.#states.has(entry));
    for (const entry of covered) {
      const found = stored.get(entry);
      if (!found || this.#states.get(entry) === found.state) continue;
      const { messageId, state, record, failure } = found;
      this.update({ type: "append", entry, messageId, state, record, failure });
    }
    const missing = covered.filter((entry) => !stored.has(entry));
    if (missing.length > 0 && (await this.#client.hasSuccessor())) {
      await this.#haltAsMoved();
      return [];
    }
    for (const entry of missing) if (this.#states.delete(entry)) this.#context.emit({ type: "forgotten", entry });
    return entries.filter((entry) => entry > through);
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
