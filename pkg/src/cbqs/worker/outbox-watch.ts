/** Reads the outbox for the lists of this tab whenever it may have changed (`crate/remuda/src/lists/own.rs`). */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { AppendEvent, Status } from "../types.js";

/** The part of the outbox that may have changed since the last read. */
type Stale = "nothing" | "new" | "all";

export class OutboxWatch {
  /** Each takes the failure of a read. */
  readonly #lists = new Set<(thrown: unknown) => void>();
  #stale: Stale = "all";
  #reading: Promise<void> | undefined;
  #counts: Status["outbox"] | undefined;
  #hasFailed = false;
  /** The page may start or stop to list the entries that another page holds. */
  #hasHeld = false;

  constructor(
    private readonly client: Client,
    private readonly context: ServiceContext,
  ) {}

  /** Resolves once the lists have the present outbox. */
  async add(onError: (thrown: unknown) => void): Promise<void> {
    this.#lists.add(onError);
    this.look(this.#hasHeld ? "all" : "nothing");
    await this.#reading;
  }

  delete(onError: (thrown: unknown) => void): void {
    this.#lists.delete(onError);
  }

  takeAppend(event: AppendEvent): void {
    if (event.state === "durable" && event.record) this.client.noteDurable(event);
    this.look("all");
  }

  takeStatus({ outbox }: Status): void {
    const { queued, ...others } = outbox;
    const before = this.#counts ?? outbox;
    this.#counts = outbox;
    const hasOthers = Object.entries(others).some(([state, count]) => count !== before[state as keyof typeof others]);
    // Dismissing a failed entry changes only the status, perhaps before the database has deleted it.
    if (hasOthers || queued < before.queued || this.#hasFailed) this.look("all");
    else if (queued > before.queued) this.look("new");
  }

  look(stale: Stale): void {
    if (stale === "all" || this.#stale === "nothing") this.#stale = stale;
    if (this.#isDue) this.#reading ??= this.#readAll();
  }

  /** Rust calls it with the unconfirmed pages that hold entries. */
  listedPages(pages: string[]): Promise<string[]> {
    this.#hasHeld = true;
    return this.context.callPage("listedPages", pages);
  }

  get #isDue(): boolean {
    return this.#lists.size > 0 && this.#stale !== "nothing";
  }

  async #readAll(): Promise<void> {
    try {
      // The changes of one turn share a read.
      await Promise.resolve();
      while (this.#isDue) {
        const onlyNew = this.#stale === "new" && !this.#hasHeld;
        this.#stale = "nothing";
        this.#hasHeld = false;
        this.#hasFailed = await this.client.readOwn(onlyNew, this);
      }
    } catch (thrown) {
      this.#stale = "all";
      for (const onError of [...this.#lists]) onError(thrown);
    } finally {
      this.#reading = undefined;
    }
  }
}
