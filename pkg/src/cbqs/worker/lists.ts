/** The lists of this tab. Rust keeps them, and one exchange at a time brings the news of all of them to the page. */
import type { List } from "../../../generated/client/remuda_client.js";
import type { PlaceKey } from "../../common/place.js";
import type { ListPlan, ListUpdate, Offer, Verdict } from "../list-types.js";
import type { SubscriptionSpec } from "../types.js";
import type { OutboxWatch } from "./outbox-watch.js";
import { Errors, Source, type Sources } from "./source.js";

interface Offered {
  offer: Offer;
  resolve(verdicts: Verdict[]): void;
}

export class Lists {
  readonly #open = new Map<number, OpenList>();
  /** The lists with news for the next exchange. */
  readonly #due = new Set<OpenList>();
  #exchange: Promise<unknown> = Promise.resolve();
  #nextExchange: Promise<void> | undefined;

  constructor(
    readonly sources: Sources,
    readonly outbox: OutboxWatch,
  ) {}

  /** Settles after the list's last view. A preview resolves to whether it is complete. */
  followList(id: number, plan: ListPlan): Promise<boolean> {
    const list = new OpenList(this, id, plan);
    this.#open.set(id, list);
    return list.follow();
  }

  closeList(id: number): void {
    this.#open.get(id)?.close();
    this.#open.delete(id);
  }

  /** Settles after the view with the new messages. */
  async loadMessages(id: number, count: number, isLater: boolean): Promise<number> {
    const list = this.#open.get(id);
    return (await list?.use((it) => it.load(count, isLater))) ?? 0;
  }

  async limitList(id: number, limit: number): Promise<void> {
    await this.#open.get(id)?.use((it) => it.setLimit(limit));
  }

  async noteCompanion(id: number, hasRecords: boolean): Promise<void> {
    await this.#open.get(id)?.use((it) => it.noteCompanion(hasRecords));
  }

  /** Resolves once the page has the list's present news. */
  tell(list: OpenList): Promise<void> {
    this.#due.add(list);
    this.#nextExchange ??= this.#exchange.then(() => {
      this.#nextExchange = undefined;
      this.#exchange = this.#send().catch((thrown: unknown) => this.sources.context.report(thrown));
      return this.#exchange as Promise<void>;
    });
    return this.#nextExchange;
  }

  async #send(): Promise<void> {
    const news = [...this.#due]
      .map((list) => list.takeNews())
      .filter(({ view, offered }) => view || offered.length > 0);
    this.#due.clear();
    if (news.length === 0) return;
    const updates = news.map(
      ({ id, view, offered }): ListUpdate => ({ id, view, offers: offered.map((it) => it.offer) }),
    );
    const verdicts = await this.sources.context.callPage<Verdict[][][]>("updateLists", updates);
    for (const [index, { offered }] of news.entries())
      for (const [at, { resolve }] of offered.entries()) resolve(verdicts[index]?.[at] ?? []);
  }
}

/** The `ListHost` of `crate/wasm/client/src/list_host.rs`. */
class OpenList {
  readonly lane: string;
  readonly #spec: SubscriptionSpec;
  readonly #key: string;
  readonly #errors = new Errors();
  readonly #sources: Source[] = [];
  readonly #offered: Offered[] = [];
  readonly #opened: Promise<void>;
  #list: List | undefined;
  #hasEnded = false;
  #isClosed = false;
  #end!: () => void;
  #fail!: (thrown: unknown) => void;
  readonly #ended = new Promise<void>((resolve, reject) => {
    this.#end = resolve;
    this.#fail = reject;
  });

  constructor(
    private readonly lists: Lists,
    private readonly id: number,
    private readonly plan: ListPlan,
  ) {
    const { client, names } = lists.sources;
    this.#spec = names.resolve(plan.spec);
    this.#key = client.key(this.#spec);
    this.lane = this.#spec.lanes[0] as string;
    this.#opened = lists.sources.prepare(plan).then(() => {
      if (!this.#isClosed) this.#list = client.openList(this, plan);
    });
  }

  async follow(): Promise<boolean> {
    try {
      await this.#opened;
      const running = this.#list?.run(this.#ended).catch(this.#errors.restore);
      return Boolean(await Promise.race([running, this.#ended]));
    } finally {
      this.#stop();
      await this.lists.tell(this);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
    this.#list?.free();
    this.#list = undefined;
  }

  async use<T>(task: (list: List) => T): Promise<Awaited<T> | undefined> {
    await this.#opened;
    try {
      return this.#list && (await task(this.#list));
    } catch (thrown) {
      throw this.#errors.original(thrown);
    } finally {
      await this.lists.tell(this);
    }
  }

  takeNews(): Omit<ListUpdate, "offers"> & { offered: Offered[] } {
    return { id: this.id, view: this.#list?.view(this.#hasEnded) ?? null, offered: this.#offered.splice(0) };
  }

  #stop(): void {
    this.#hasEnded = true;
    this.#end();
    this.lists.outbox.delete(this.#fail);
    for (const source of this.#sources.splice(0)) source.close();
  }

  changed(): void {
    void this.lists.tell(this);
  }

  subscribe(lane: string, from: "start" | "now" | { last: number }, purpose: "stored" | "all" | "latest"): Source {
    const { sources } = this.lists;
    const isOwn = lane === this.lane;
    const common = isOwn ? this.#spec : { verification: this.#spec.verification };
    const history = { from, ...(purpose === "latest" && this.plan.mayLeap && { mayLeap: true }) };
    const spec = { ...common, lanes: [lane], ...history } as SubscriptionSpec;
    const source = new Source(sources, this.#errors, sources.client.key(spec), spec);
    this.#sources.push(source);
    if (this.#hasEnded) source.close();
    else if (purpose !== "stored") source.hold(!isOwn || this.plan.acceptsGaps);
    return source;
  }

  parse(offer: Offer): Promise<Verdict[]> {
    this.changed();
    return new Promise((resolve) => this.#offered.push({ offer, resolve }));
  }

  readOutbox(): Promise<void> | undefined {
    return this.#hasEnded ? undefined : this.lists.outbox.add(this.#fail);
  }

  seek(after: PlaceKey, count: number): Promise<PlaceKey> {
    return this.#askPage("seek", after, count);
  }

  carry(start: bigint | null): Promise<bigint | null> {
    const isFromStart = this.plan.position !== undefined && start === null;
    const key = isFromStart ? this.lists.sources.client.key({ ...this.#spec, from: "start" }) : this.#key;
    return this.#askPage("carry", key, start);
  }

  #askPage<T>(name: string, ...args: unknown[]): Promise<T> {
    return this.lists.sources.context.callPage<T>("askList", this.id, name, args).catch(this.#errors.pass);
  }
}
