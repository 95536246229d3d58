/**
 * The lanes of one inbox as they change. `inbox` and `useInbox` both show this.
 *
 * ```text
 * stored state ─▶ stored preview ─▶ shown
 * poll ─▶ new state ─▶ stored ─▶ the lane's new records are downloaded and verified ─▶ shown
 * ```
 * A lane has a subscription only while its preview is outdated.
 */

import { noMessage } from "../cbqs/messages/conversation/errors.js";
import {
  type Asker,
  LanePoll,
  type LaneState,
  MAX_LANES,
  type News,
  type Question,
} from "../cbqs/messages/conversation/lane-poll.js";
import type { ListedMessage } from "../cbqs/messages/listed-message.js";
import type { Parse } from "../cbqs/messages/message.js";
import { placeOf } from "../cbqs/messages/placed.js";
import { markPosition, placeOfPosition } from "../cbqs/messages/position.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { renew } from "../cbqs/page/store/page-request.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hasCode, unlessOffline } from "../common/failure.js";
import type { PlaceKey } from "../common/place.js";
import { limited } from "../common/scheduling.js";
import { grantedBy, InboxStore } from "./inbox-store.js";
import { Previews } from "./preview.js";

/** One lane of an inbox. */
export interface InboxRow<T> {
  /** As the application has named it. */
  lane: string;
  /** The last message, verified, with its edits and reactions. Null if the lane has none. */
  last: ListedMessage<T> | null;
  /** The number of messages after the user's mark, by the provider's word. */
  unread: number;
}

interface Lane<T> {
  name: string;
  id: string;
  /** The provider's last word. */
  state: LaneState | null;
  /** The state that `row.last` is current for. */
  shownState: LaneState | null;
  /** Null until the device knows the lane, and while the user may not read it. */
  row: InboxRow<T> | null;
  /** The position that the user has marked on this device. */
  mark: string;
  /** The last place that was sent as a mark. */
  sentMark: PlaceKey;
  need: "question" | "nothing" | "right";
  /** Whether a preview is being read. */
  isReading: boolean;
  end: AbortController;
}

export class InboxLanes<T> implements Asker {
  /** By name, in the application's order. A lane is null until its stored state is read. */
  readonly #lanes = new Map<string, Lane<T> | null>();
  readonly #store: InboxStore;
  readonly #previews: Previews<T>;
  readonly #poll: LanePoll;
  /** Stored rows are read and written in the order of the cursors. */
  readonly #inTurn = limited(1);
  #cursor: string | null | undefined;
  #isAnswered = false;
  /** The lanes for which the inbox has asked for a new grant. */
  readonly #denied = new Set<string>();
  /** The lanes whose preview has changed for a request to erase. The endpoint may still refuse that. */
  readonly #hiding = new WeakSet<Lane<T>>();
  #fail: (thrown: unknown) => void = () => undefined;
  readonly #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    parse: Parse<T> | undefined,
    private readonly changed: () => void,
  ) {
    this.#store = new InboxStore(remuda.session);
    this.#previews = new Previews(remuda, parse);
    this.#poll = new LanePoll(remuda, this);
  }

  get names(): string[] {
    return [...this.#lanes.keys()];
  }

  /** Whether every row is as the provider last described it. */
  get isCaughtUp(): boolean {
    const isCurrent = (lane: Lane<T> | null): boolean =>
      lane !== null && (lane.need === "right" || (lane.need === "nothing" && isShown(lane)));
    return this.#isAnswered && [...this.#lanes.values()].every(isCurrent);
  }

  /** The latest activity first. It is empty once the user was signed out, or has turned out to be another. */
  rows(): InboxRow<T>[] {
    if (this.remuda.hasLostUser) return [];
    const positionOf = ({ last }: InboxRow<T>): string => last?.message?.position ?? "";
    const rows = this.#known.flatMap(({ row }) => row ?? []);
    return rows.sort((a, b) => Number(positionOf(a) < positionOf(b)) - Number(positionOf(a) > positionOf(b)));
  }

  /** Runs until `stop` is called or the client ends. Rejects with the failure that ends the inbox. */
  async follow(): Promise<void> {
    const { remuda } = this;
    const { signal } = this.#end;
    const failed = new Promise<never>((_, reject) => {
      this.#fail = (thrown) => remuda.ended || signal.aborted || reject(thrown);
    });
    remuda.addEventListener("grant", () => this.#askAgain(), { signal });
    remuda.addEventListener("erasing", () => this.#hideErasing().catch(this.#fail), { signal });
    let wasWaiting = false;
    const onStatus = (): void => {
      const { connection } = remuda.status;
      if (connection === "open" && wasWaiting) this.#reloadMarks().catch(this.#fail);
      wasWaiting = connection === "waiting" || (wasWaiting && connection !== "open");
    };
    remuda.addEventListener("status", onStatus, { signal });
    onStatus();
    try {
      await Promise.race([this.#poll.run(), failed]);
    } finally {
      this.stop();
    }
    if (remuda.status.halted) throw remuda.ended;
  }

  stop(): void {
    this.#end.abort();
    this.#poll.stop();
    for (const lane of this.#known) lane.end.abort();
  }

  /** Resolves once the stored rows of these lanes are shown. */
  async add(names: readonly string[]): Promise<void> {
    const added = [...new Set(names)].filter((name) => !this.#lanes.has(name));
    for (const name of added) this.#lanes.set(name, null);
    const lanes = await this.#inTurn(() => this.#load(added));
    await Promise.all(lanes.map((lane) => this.#refresh(lane)));
    this.#poll.wake();
    this.changed();
  }

  remove(names: readonly string[]): void {
    for (const name of names) {
      this.#lanes.get(name)?.end.abort();
      this.#lanes.delete(name);
    }
    this.changed();
  }

  /** Resolves once the device has stored the mark. */
  async markRead(name: string, given: string | undefined): Promise<void> {
    const { session } = this.remuda;
    if (this.remuda.ended) throw this.remuda.ended;
    // A lane that was added in this turn is loaded first.
    const lane = await this.#inTurn(async () => this.#lanes.get(name));
    if (!lane) throw RemudaError.client("client/invalid-argument", `the inbox has no lane ${name}; \`add\` it first`);
    const wanted = given ?? lane.row?.last?.message?.position;
    if (wanted === undefined) return;
    const { toPosition } = this.remuda.lists;
    toPosition("position", wanted, session);
    const position = toPosition("position", markPosition(wanted), session);
    if (placeOfPosition(session, position) === undefined) throw noMessage(name);
    if (position > lane.mark && wanted !== lane.row?.last?.message?.position) await this.#requireIn(name, position);
    if (position <= lane.mark) return;
    lane.mark = position;
    this.#show(lane);
    this.#poll.wake();
    await this.#store.putMark(name, position);
  }

  /** No mark can be taken back, so another lane's position is refused. Offline, one that is not stored must pass. */
  async #requireIn(name: string, position: string): Promise<void> {
    const { remuda } = this;
    const place = placeOfPosition(remuda.session, position) ?? "";
    try {
      const { findRecord } = await remuda.lists.loadCalls();
      const found = place ? await findRecord(remuda, name, place) : undefined;
      if (found?.position !== position) throw noMessage(name);
    } catch (thrown) {
      unlessOffline(thrown);
    }
  }

  /** Another tab may have stored marks while offline, and have closed since. */
  async #reloadMarks(): Promise<void> {
    const lanes = this.#known;
    const marks = await this.#store.marks(lanes.map(({ name }) => name));
    for (const [at, lane] of lanes.entries()) {
      const mark = marks[at] ?? "";
      if (mark <= lane.mark) continue;
      lane.mark = mark;
      this.#poll.wake();
    }
  }

  /** The preview of a message whose erasure waits gives way to the message before it. */
  async #hideErasing(): Promise<void> {
    const { erasing } = this.remuda.session;
    for (const lane of this.#known) {
      const { state, row } = lane;
      const isHidden = row?.last && erasing.has(row.last.id);
      if (!state || !(isHidden || this.#hiding.has(lane))) continue;
      this.#hiding.add(lane);
      const { last, isComplete } = await this.#previews.stored(lane.name, state);
      lane.shownState = isComplete ? state : null;
      this.#show(lane, last);
      await this.#refresh(lane);
    }
  }

  question(): Question {
    const asked = this.#known.filter(({ need }) => need === "question").slice(0, MAX_LANES);
    const marked = this.#known.filter((lane) => lane.need !== "right" && this.#lacksMark(lane)).slice(0, MAX_LANES);
    const marks = marked.map((lane): [string, PlaceKey] => [lane.id, this.#markPlace(lane)]);
    return { lanes: asked.map(({ id }) => id), marks, since: this.#cursor ?? null, counts: true };
  }

  take(news: News, question: Question): Promise<void> {
    return this.#inTurn(async () => {
      const hasNews = news.isReset || news.rows.length + news.begun.length > 0;
      if (hasNews) await this.#store.take(news);
      this.#cursor = news.cursor;
      this.#apply(news, new Map(question.marks));
      if (hasNews || news.denied.length > 0 || !this.#isAnswered) this.changed();
      this.#isAnswered = true;
    });
  }

  refused(error: RemudaError): void {
    this.#fail(error);
  }

  get #known(): Lane<T>[] {
    return [...this.#lanes.values()].filter((lane) => lane !== null);
  }

  async #load(names: string[]): Promise<Lane<T>[]> {
    const ids = await Promise.all(names.map((name) => this.remuda.lane(name)));
    const [{ cursor, states }, marks] = await Promise.all([this.#store.states(ids), this.#store.marks(names)]);
    if (this.#cursor === undefined) this.#cursor = cursor;
    const { grant, facts } = this.remuda.session;
    const hasLane = grantedBy(grant);
    // No cursor tells of expired messages.
    const isCurrent = cursor === this.#cursor && !facts?.expiredBeforeMs;
    return names.flatMap((name, at) => {
      if (this.#lanes.get(name) !== null) return [];
      const id = ids[at] as string;
      const state = ((hasLane?.(id) ?? true) && states[at]) || null;
      const need = state && isCurrent ? "nothing" : "question";
      const known = { name, id, state, mark: marks[at] as string, need } as const;
      const lane = {
        ...known,
        shownState: null,
        row: null,
        sentMark: "",
        isReading: false,
        end: new AbortController(),
      };
      this.#lanes.set(name, lane);
      return [lane];
    });
  }

  #apply({ isReset, rows, begun, denied }: News, sentMarks: Map<string, PlaceKey>): void {
    const states = new Map(rows.map((state) => [state.lane, state]));
    const [started, refused] = [new Set(begun), new Set(denied)];
    for (const lane of this.#known) {
      const state = states.get(lane.id);
      if (state) {
        Object.assign(lane, { state, need: "nothing", sentMark: sentMarks.get(lane.id) ?? lane.sentMark });
        this.#refresh(lane).catch(this.#fail);
      } else if (refused.has(lane.id)) Object.assign(lane, { row: null, shownState: null, need: "right" });
      else if (isReset || started.has(lane.id)) lane.need = "question";
    }
    // The user may have got a lane since the grant was issued.
    const isNew = denied.some((lane) => !this.#denied.has(lane));
    for (const lane of denied) this.#denied.add(lane);
    if (isNew) renew(this.remuda);
  }

  /** Lanes are asked about again with a new grant, if that covers them or no longer does. */
  #askAgain(): void {
    const hasLane = grantedBy(this.remuda.session.grant);
    for (const lane of this.#known) {
      const isGranted = hasLane?.(lane.id) ?? true;
      if (isGranted !== (lane.need === "right")) continue;
      lane.need = "question";
      this.#poll.wake();
    }
  }

  /** Shows the lane's state. It resolves before any download. */
  async #refresh(lane: Lane<T>): Promise<void> {
    const { state } = lane;
    if (!state || lane.isReading) return;
    if (isShown(lane)) return this.#show(lane);
    lane.isReading = true;
    if (!lane.row) {
      const { last, isComplete } = await this.#previews.stored(lane.name, state);
      if (isComplete) lane.shownState = state;
      if (isComplete || last) this.#show(lane, last);
    }
    this.#download(lane).catch((thrown: unknown) => lane.end.signal.aborted || this.#fail(thrown));
  }

  async #download(lane: Lane<T>): Promise<void> {
    const { signal } = lane.end;
    const backoff = new Backoff({ firstMs: 500, longestMs: 60_000 }, this.remuda);
    while (lane.state && !isShown(lane) && lane.need !== "right") {
      const { state } = lane;
      const preview = await this.#previews.fetch(lane.name, state, signal).catch((thrown: unknown) => {
        if (!signal.aborted && hasCode(RemudaError.from(thrown), ["provider/lane-scope-denied"])) lane.need = "right";
        else unlessOffline(thrown);
      });
      if (preview?.isComplete) lane.shownState = state;
      if (preview) this.#show(lane, preview.last);
      if (!preview?.isComplete) await backoff.wait({ signal });
    }
    lane.isReading = false;
    this.#show(lane);
  }

  #show(lane: Lane<T>, last = lane.row?.last ?? null): void {
    const { state, row } = lane;
    if (!state || lane.need === "right") lane.row = null;
    else {
      // The provider's count lacks a mark that is on its way, and includes records that are no messages.
      const place = last?.message && placeOf(last.message.record);
      const isRead = place && isShown(lane) && (this.#markPlace(lane) >= place || state.mark >= place);
      const unread = isRead || (!last && isShown(lane)) ? 0 : state.unread;
      if (row?.last !== last || row.unread !== unread) lane.row = { lane: lane.name, last, unread };
    }
    this.changed();
  }

  #markPlace({ mark }: Lane<T>): PlaceKey {
    return (mark && placeOfPosition(this.remuda.session, mark)) || "";
  }

  #lacksMark(lane: Lane<T>): boolean {
    const place = this.#markPlace(lane);
    return place > lane.sentMark && place > (lane.state?.mark ?? "");
  }
}

/** Whether the preview is that of the provider's last word. */
function isShown({ state, shownState }: Lane<unknown>): boolean {
  return state !== null && state.end === shownState?.end && state.companionEnd === shownState.companionEnd;
}
