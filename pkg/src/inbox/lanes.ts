/**
 * Connects the rules of an inbox (`crate/remuda/src/inbox/`) to the poll, the stored rows and the lists of a client.
 * `inbox` and `useInbox` both show this. A lane has a subscription only while its preview is outdated.
 */

import type { InboxRules } from "../../generated/client/remuda_client.js";
import { noMessage } from "../cbqs/messages/conversation/errors.js";
import { LanePoll, type News } from "../cbqs/messages/conversation/lane-poll.js";
import type { ListedMessage } from "../cbqs/messages/listed-message.js";
import type { Parse } from "../cbqs/messages/message.js";
import { placeOf } from "../cbqs/messages/placed.js";
import { markPosition, placeOfPosition } from "../cbqs/messages/position.js";
import { untilDoneOrOffline } from "../cbqs/page/before-close.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { renew } from "../cbqs/page/store/page-request.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hasCode, unlessOffline } from "../common/failure.js";
import type { PlaceKey } from "../common/place.js";
import { limited } from "../common/scheduling.js";
import { InboxStore } from "./inbox-store.js";
import { type Ends, readPreview } from "./preview.js";

/** One lane of an inbox. */
export interface InboxRow<T> {
  /** As the application has named it. */
  lane: string;
  /** The last message, verified, with its edits and reactions. Null if the lane has none, or while the device lacks it. */
  last: ListedMessage<T> | null;
  /** The number of messages after the user's mark, by the provider's word. */
  unread: number;
}

interface Lane<T> {
  name: string;
  last: ListedMessage<T> | null;
  /** It stays the same object until it changes. */
  row?: InboxRow<T>;
  /** Whether a preview is being read. */
  isReading: boolean;
  /** Whether its preview has changed for a request to erase. The endpoint may still refuse that. */
  isHiding?: boolean;
  end: AbortController;
}

export class InboxLanes<T> {
  /** By name, in the application's order. */
  readonly #lanes = new Map<string, Lane<T>>();
  readonly #store: InboxStore;
  /** The first `add` sets it. */
  #rules!: InboxRules;
  #poll: LanePoll | undefined;
  /** The calls of `add` that have not given their lanes to the rules. */
  #additions = 0;
  #rows: InboxRow<T>[] | undefined = [];
  /** The application's calls take effect in their order. */
  readonly #inTurn = limited(1);
  /** Each is called once the provider has answered every mark. */
  readonly #awaitingMarks: (() => void)[] = [];
  #fail: (thrown: unknown) => void = () => undefined;
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly parse: Parse<T> | undefined,
    private readonly onChange: () => void,
  ) {
    this.#store = new InboxStore(remuda);
  }

  get names(): string[] {
    return [...this.#lanes.keys()];
  }

  /** Whether every row is as the provider last described it. */
  get isCaughtUp(): boolean {
    return this.#additions === 0 && Boolean(this.#rules?.isCaughtUp());
  }

  /** The latest activity first. It is empty once the user was signed out, or has turned out to be another. */
  rows(): InboxRow<T>[] {
    if (this.remuda.hasLostUser) return [];
    this.#rows ??= this.#rules?.rows().map(([name, unread]: [string, number]) => this.#rowOf(name, unread)) ?? [];
    return [...this.#rows];
  }

  /** Call it after `add`. Runs until `stop` is called or the client ends. Rejects with the failure that ends the inbox. */
  async follow(): Promise<void> {
    const { remuda } = this;
    const { signal } = this.#end;
    if (signal.aborted) return;
    const failed = new Promise<never>((_, reject) => {
      this.#fail = (thrown) => remuda.ended || signal.aborted || reject(thrown);
    });
    const poll = new LanePoll(remuda, {
      question: () => ({ ...this.#rules.question(), counts: true }),
      take: (news) => this.#take(news),
      refused: this.#fail,
    });
    this.#poll = poll;
    remuda.addEventListener("grant", () => this.#takeGrant(), { signal });
    remuda.addEventListener("erasing", () => this.#hideErasing().catch(this.#fail), { signal });
    this.#store.watchMarks((name) => this.#lanes.has(name) && this.#loadMarks([name]).catch(this.#fail), signal);
    const sendMarks = (): Promise<void> => this.#sendMarks();
    remuda.beforeClose.add(sendMarks);
    this.#takeGrant();
    try {
      await Promise.race([poll.run(), failed]);
    } finally {
      remuda.beforeClose.delete(sendMarks);
      poll.stop();
      this.#poll = undefined;
      this.stop();
    }
    if (remuda.status.halted) throw remuda.ended;
  }

  stop(): void {
    this.#end.abort();
    for (const lane of this.#lanes.values()) lane.end.abort();
    void this.#sendMarks().then(() => this.#poll?.stop());
  }

  /** Resolves once the stored rows of these lanes are shown. */
  async add(names: readonly string[]): Promise<void> {
    const added = [...new Set(names)].filter((name) => !this.#lanes.has(name)).map((name) => newLane<T>(name));
    for (const lane of added) this.#lanes.set(lane.name, lane);
    this.#additions += 1;
    try {
      await this.#inTurn(() => this.#load(added));
    } catch (thrown) {
      // The application may add them again.
      this.remove(added.flatMap(({ name, end }) => (end.signal.aborted ? [] : name)));
      throw thrown;
    } finally {
      this.#additions -= 1;
      for (const lane of added) lane.isReading = false;
    }
    this.#poll?.wake();
    this.#changed();
  }

  remove(names: readonly string[]): void {
    for (const name of names) {
      this.#lanes.get(name)?.end.abort();
      this.#lanes.delete(name);
      this.#rules?.remove(name);
    }
    this.#show();
  }

  /** Resolves once the device has stored the mark. */
  async markRead(name: string, given: string | undefined): Promise<void> {
    const { session, lists, ended } = this.remuda;
    if (ended) throw ended;
    // A lane that was added in this turn is loaded first.
    const lane = await this.#inTurn(async () => this.#lanes.get(name));
    if (!lane) throw RemudaError.client("client/invalid-argument", `the inbox has no lane ${name}; \`add\` it first`);
    const last = lane.last?.message?.position;
    const wanted = given ?? last;
    if (wanted === undefined) return;
    lists.toPosition("position", wanted, session);
    const position = lists.toPosition("position", markPosition(wanted), session);
    const place = placeOfPosition(session, position);
    if (place === undefined) throw noMessage(name);
    if (wanted !== last && this.#rules.isUnmarked(name, { place })) await this.#requireIn(name, position, place);
    if (!this.#rules.isUnmarked(name, { place })) return;
    this.#rules.mark(name, { place });
    this.#show();
    this.#poll?.wake();
    await this.#store.putMark(name, position);
  }

  /** Waits for the poll to send the marks, unless the client is offline. Memory storage would lose them at a close. */
  async #sendMarks(): Promise<void> {
    if (!this.#poll || !this.#rules.hasUnsentMarks()) return;
    await untilDoneOrOffline(this.remuda, new Promise<void>((resolve) => this.#awaitingMarks.push(resolve)));
  }

  /** No mark can be taken back, so another lane's position is refused. Offline, one that is not stored must pass. */
  async #requireIn(name: string, position: string, place: PlaceKey): Promise<void> {
    const { remuda } = this;
    try {
      const { findRecord } = await remuda.lists.loadCalls();
      const found = await findRecord(remuda, name, place);
      if (found?.position !== position) throw noMessage(name);
    } catch (thrown) {
      unlessOffline(thrown);
    }
  }

  async #openRules(): Promise<InboxRules> {
    const { session } = this.remuda;
    const [{ InboxRules }, stored] = await Promise.all([session.loadPageModule(), this.#store.states()]);
    return new InboxRules({ stored, grant: session.grant, mayHaveExpired: Boolean(session.facts?.expiredBeforeMs) });
  }

  async #load(added: Lane<T>[]): Promise<void> {
    const ids = Promise.all(added.map(({ name }) => this.remuda.lane(name)));
    const [rules, known] = await Promise.all([this.#rules ?? this.#openRules(), ids]);
    this.#rules = rules;
    for (const [at, { name, end }] of added.entries()) if (!end.signal.aborted) rules.add(name, known[at] as string);
    await Promise.all([this.#loadMarks(added.map(({ name }) => name)), ...added.map((lane) => this.#read(lane))]);
  }

  async #loadMarks(names: string[]): Promise<void> {
    const marks = await this.#store.marks(names);
    for (const [at, name] of names.entries()) {
      const place = marks[at] && placeOfPosition(this.remuda.session, marks[at]);
      if (!place || !this.#rules.isUnmarked(name, { place })) continue;
      this.#rules.mark(name, { place });
      this.#show();
      this.#poll?.wake();
    }
  }

  async #take(news: News): Promise<void> {
    const { hasChanged, mustStore } = this.#rules.take(news);
    if (hasChanged) this.#changed();
    if (!this.#rules.hasUnsentMarks()) for (const resolve of this.#awaitingMarks.splice(0)) resolve();
    if (mustStore) await this.#store.putStates(this.#rules.toStore(await this.#store.states()));
  }

  #takeGrant(): void {
    this.#rules.setScope({ grant: this.remuda.session.grant });
    this.#poll?.wake();
    this.#changed();
  }

  /** The preview of a message whose erasure waits gives way to the message before it. */
  async #hideErasing(): Promise<void> {
    const { erasing } = this.remuda.session;
    for (const lane of this.#lanes.values()) {
      lane.isHiding ||= lane.last !== null && erasing.has(lane.last.id);
      if (!lane.isHiding) continue;
      this.#rules.outdate(lane.name);
      await this.#read(lane);
      this.#changed();
    }
  }

  /** Starts the renewal and the downloads that the rules want. */
  #changed(): void {
    this.#show();
    if (this.#end.signal.aborted || !this.#poll) return;
    if (this.#rules.wantsGrant()) renew(this.remuda);
    for (const name of this.#rules.due()) {
      const lane = this.#lanes.get(name);
      if (!lane || lane.isReading) continue;
      this.#download(lane).catch((thrown: unknown) => lane.end.signal.aborted || this.#fail(thrown));
    }
  }

  async #download(lane: Lane<T>): Promise<void> {
    const { name, end } = lane;
    const backoff = new Backoff({ firstMs: 500, longestMs: 60_000 }, this.remuda);
    lane.isReading = true;
    while (!end.signal.aborted && this.#rules.wanted(name)) {
      const isComplete = await this.#read(lane, end.signal).catch((thrown: unknown) => {
        const isDenied = !end.signal.aborted && hasCode(RemudaError.from(thrown), ["provider/lane-scope-denied"]);
        if (isDenied) this.#rules.deny(name);
        else unlessOffline(thrown);
        return isDenied;
      });
      this.#show();
      if (!isComplete) await backoff.wait({ signal: end.signal });
    }
    lane.isReading = false;
  }

  /** Reads an outdated preview, and returns whether it is complete. With a signal it downloads what the device lacks. */
  async #read(lane: Lane<T>, signal?: AbortSignal): Promise<boolean> {
    const ends: Ends | null = this.#rules.wanted(lane.name);
    if (!ends) return true;
    const { last, isComplete } = await readPreview(this.remuda, lane.name, ends, this.parse, signal);
    if (lane.end.signal.aborted) return true;
    const { message } = last ?? {};
    const placed = message && { position: message.position, place: placeOf(message.record) };
    this.#rules.show(lane.name, { last: placed, ends: isComplete ? ends : null });
    lane.last = last;
    return isComplete;
  }

  #show(): void {
    this.#rows = undefined;
    this.onChange();
  }

  #rowOf(name: string, unread: number): InboxRow<T> {
    const lane = this.#lanes.get(name) as Lane<T>;
    const { last, row } = lane;
    lane.row = row?.last === last && row.unread === unread ? row : { lane: name, last, unread };
    return lane.row;
  }
}

/** Its stored preview is read first. */
function newLane<T>(name: string): Lane<T> {
  return { name, last: null, isReading: true, end: new AbortController() };
}
