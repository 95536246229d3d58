/**
 * An append whose lane and message id are known gets the outcome of the first one.
 * Unlike the provider's memory (`spec/RETRIES.md`), this one lasts longer than a day, and needs no network.
 */
import type { Sent, SentMethods } from "../access/types.js";
import type { Enqueued } from "../cbqs/events.js";
import type { AppendEvent, AppendRecord, OutboxEntry } from "../cbqs/types.js";
import type { StreamService } from "../cbqs/worker/service.js";
import { toId } from "../common/arguments.js";
import type { ServiceContext } from "../runtime/service.js";
import type { Link } from "../runtime/supervisor.js";
import type { Outbox, SentMessages } from "./sent-messages.js";

const PAGE_BYTES = 1 << 20;

/** Shared by the clients of one user and stream. */
export class Deduplication {
  /** The appends whose outcome is not in {@link SentMessages} yet, by lane and message id. */
  readonly #open = new Map<string, Promise<Enqueued>>();
  readonly #messages = new Map<bigint, string>();
  readonly #unsaved: Sent[] = [];
  #reading: Promise<void> = Promise.resolve();

  constructor(
    private readonly sent: SentMessages,
    private readonly outbox: Outbox,
  ) {}

  /** Reads what earlier processes left in the outbox, and takes over the service's appends. Call it before the service leads. */
  async attach(service: StreamService): Promise<void> {
    const { appends, context } = service;
    await this.#read(service);
    Object.assign(service.methods.idempotent, {
      listSent: async (before) => {
        this.#save();
        return this.sent.list(this.outbox, before);
      },
      rememberSent: async (sent) => this.sent.inherit(this.outbox, sent),
    } satisfies SentMethods);
    const link: Link = appends.use({
      // This layer recognises a repeat itself, so the outbox gets no retry.
      send: (name, [record]) =>
        this.#append(service, record as AppendRecord, () => link.call(name, [record, false]) as Promise<Enqueued>),
      deliver: (event: AppendEvent | { type: "outbox" }) => {
        // Entries of an earlier stream have got their lanes.
        if (event.type === "outbox")
          this.#reading = this.#reading.then(() => this.#read(service)).catch((thrown) => context.report(thrown));
        else this.#take(event, context);
        link.deliver(event);
      },
    });
  }

  async #read({ client, context }: StreamService): Promise<void> {
    let page: OutboxEntry[] = [];
    do {
      page = await client.outbox(page.at(-1)?.entry ?? 0n, PAGE_BYTES);
      for (const found of page) {
        if (found.state === "failed") continue;
        const { entry, lane, messageId } = found;
        this.#open.set(lane + messageId, Promise.resolve({ entry, messageId }));
        this.#messages.set(entry, lane + messageId);
        this.#take(found, context);
      }
    } while (page.length > 0);
  }

  async #append(service: StreamService, record: AppendRecord, enqueue: () => Promise<Enqueued>): Promise<Enqueued> {
    const { appends, client, context } = service;
    const messageId = record.messageId as string;
    const message = toId(record.lane, "lane") + messageId;
    await this.#reading;
    for (let open = this.#open.get(message); open; open = this.#open.get(message)) {
      const first = await open;
      const [found]: OutboxEntry[] = await client.outbox(first.entry - 1n, 1);
      if (found?.entry === first.entry && found.state !== "failed") {
        // The page makes its ticket from the reply, so the state must follow that.
        setTimeout(() => appends.watch([first.entry]).catch((thrown: unknown) => context.report(thrown)));
        return first;
      }
      // The entry has failed, was dismissed, or has become durable meanwhile.
      this.#save();
      this.#messages.delete(first.entry);
      if (this.#open.get(message) === open) this.#open.delete(message);
    }
    const sent = this.sent.find(this.outbox, message);
    if (sent) {
      const { entry, place } = sent;
      const record = place === undefined ? sent.record : { ...sent.record, copyPlace: place };
      const event: AppendEvent = { type: "append", entry, messageId, state: "durable", record, failure: null };
      setTimeout(() => context.emit(event));
      return { entry, messageId };
    }
    const enqueuing = enqueue();
    this.#open.set(message, enqueuing);
    try {
      this.#messages.set((await enqueuing).entry, message);
    } catch (thrown) {
      this.#open.delete(message);
      throw thrown;
    }
    return enqueuing;
  }

  /** A failed append may be tried again. */
  #take({ entry, state, record }: Pick<AppendEvent, "entry" | "state" | "record">, context: ServiceContext): void {
    const message = this.#messages.get(entry);
    if (state === "failed") this.#forget(entry);
    if (state !== "durable" || !message || !record?.durable) return;
    this.#unsaved.push({ entry, message, record });
    // The outcomes of one turn share a commit. It precedes any transaction in which the outbox forgets them.
    Promise.resolve()
      .then(() => this.#save())
      .catch((thrown: unknown) => context.report(thrown));
  }

  /** After a failure the outcomes stay in memory, and the next call saves them. */
  #save(): void {
    if (this.#unsaved.length > 0) this.sent.add(this.outbox, this.#unsaved);
    for (const { entry } of this.#unsaved.splice(0)) this.#forget(entry);
  }

  #forget(entry: bigint): void {
    this.#open.delete(this.#messages.get(entry) ?? "");
    this.#messages.delete(entry);
  }
}
