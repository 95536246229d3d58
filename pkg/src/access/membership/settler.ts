/**
 * Settles the appends, edits and files of a user's unconfirmed pages, whether those are open, frozen or closed.
 * A fresh answer gives a page its verdict. Every later step can be repeated, so tabs need no lock that a frozen one could keep.
 */

import type { HeldAction, HeldEntry, SearchResult } from "../../cbqs/held.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Changes } from "../../cbqs/page/session.js";
import { limited } from "../../common/scheduling.js";
import { disputedError } from "../../documents/error.js";
import { heldEntries } from "../../unsent/appends.js";
import { editedLanes } from "../../unsent/edits.js";
import { countWork, type ListedWork, listWork, settleWork } from "../../unsent/index.js";
import type { Moved } from "../../unsent/work.js";
import type { AccessCache } from "../cache.js";
import { findCopies } from "../succession/find-copies.js";
import type { AccessAnswer, AccessOptions } from "../types.js";
import { isAuthor } from "./disputes.js";
import { type HeldPage, isSetAside, type ListedPage } from "./held-pages.js";

export interface Settling {
  remuda: Remuda;
  /** The answer with which the client has started. */
  answer: AccessAnswer;
  cache: AccessCache;
  options: AccessOptions;
  openOffline(answer: AccessAnswer): Promise<Remuda>;
  report(thrown: unknown): void;
}

/** The part of a client on a successor stream. */
export interface Succession extends Moved {
  /** Gives the work of earlier streams the lanes of this one. */
  renameLanes(work: ListedWork[]): Promise<unknown>;
  /** Moves the work of earlier streams that is no longer held. */
  carryReleased(): Promise<void>;
}

interface Question {
  /** The pages that hold work. That may be only a copy of edits which need no question. */
  pages: ListedPage[];
  documents: Set<string>;
  changes: Changes | undefined;
}

export class Settler {
  succession: Succession | undefined;
  /** The answers for the endpoint's earlier streams. */
  formers: AccessAnswer[] = [];
  /** The results of the searches for uncertain entries. */
  readonly #found = new Map<bigint, SearchResult["found"]>();
  /** The lanes whose search is running. */
  readonly #searchedLanes = new Set<string>();
  /** The pages whose author a fresh answer has left unknown. */
  readonly #disputed = new Set<string>();
  /** Open pages whose changes so far are the user's. That is not stored, because another user may make the next ones. */
  #cleared = new Set<string>();
  readonly #inTurn = limited(1);

  constructor(readonly settling: Settling) {}

  isOfTenant(streamId: string): boolean {
    return [this.settling.answer, ...this.formers].some((answer) => answer.streamId === streamId);
  }

  async pages(): Promise<ListedPage[]> {
    return (await this.settling.cache.pages.list()).filter(({ row }) => this.isOfTenant(row.streamId));
  }

  /** Whether no page of the tenant has a row, and no entry is held. */
  async isIdle(): Promise<boolean> {
    const [pages, held] = await Promise.all([this.pages(), heldEntries(this.settling.remuda)]);
    return pages.length + held.length === 0;
  }

  /** Those of `pages` that a fresh answer, or then the user, could settle. */
  async needingAnswer(pages: ListedPage[], mayAsk: (page: ListedPage) => boolean): Promise<ListedPage[]> {
    const maySettle = (listed: ListedPage): boolean => !this.#disputed.has(listed.page) || mayAsk(listed);
    const undecided = this.#judgeable(pages).filter((listed) => !isSetAside(listed.row) && maySettle(listed));
    const withChanges = (await this.question(undecided.filter(({ isOpen }) => isOpen))).pages;
    return undecided.filter((listed) => !listed.isOpen || withChanges.includes(listed));
  }

  /**
   * Gives verdicts to pages that started before `answer` was requested. Call {@link apply} next.
   * The user is asked about the others for which `mayAsk` holds. Returns those of them that the user has not claimed.
   */
  async judge(answer: AccessAnswer, pages: ListedPage[], mayAsk: (page: ListedPage) => boolean): Promise<string[]> {
    const { remuda, report } = this.settling;
    const doubted: ListedPage[] = [];
    for (const listed of this.#judgeable(pages)) {
      if (await isAuthor(remuda, listed.row, answer)) await this.#release(listed);
      else doubted.push(listed);
    }
    const question = await this.question(doubted.filter(mayAsk));
    const isOwn = question.changes && (await remuda.session.askUser?.(question.changes));
    const isDecided = typeof isOwn === "boolean";
    for (const listed of doubted) {
      const isAsked = question.changes && question.pages.includes(listed);
      const isEmpty = !isAsked && mayAsk(listed) && !listed.isOpen && this.#isOfEndpoint(listed);
      if (isAsked && isOwn === true) await this.#release(listed);
      else if ((isAsked && isDecided) || isEmpty) await this.setVerdict(listed, "discard");
      else await this.#dispute(listed, mayAsk(listed));
    }
    if (question.changes && !isDecided) {
      for (const lane of question.documents) remuda.session.disputedLanes.add(lane);
      report(disputedError());
    }
    return isOwn === true || !question.changes ? [] : question.pages.map(({ page }) => page);
  }

  setVerdict({ page, url, row }: ListedPage, verdict: "release" | "discard"): Promise<void> {
    return this.#put(page, { ...row, user: this.settling.answer.user, isKnown: verdict === "release", verdict }, url);
  }

  /** What the user would be asked about these pages. */
  async question(all: ListedPage[]): Promise<Question> {
    const stored: ListedWork[] = [];
    const held: ListedWork[] = [];
    await this.#forEachStream(all, async (client, ofStream) => {
      const work = await listWork(client, true);
      stored.push(...work);
      held.push(...work.filter((item) => ofStream.some(({ page }) => item.page === page)));
    });
    await this.succession?.renameLanes(stored);
    const pages = all.filter(({ page }) => held.some((item) => item.page === page));
    const { appends, documents, files } = countWork(held, stored);
    const sinceMs = Math.min(...pages.map(({ row }) => row.sinceMs));
    // A queued file counts as an append.
    const changes = appends + documents + files > 0 ? { sinceMs, appends: appends + files, documents } : undefined;
    return { pages, documents: editedLanes(held), changes };
  }

  /** Carries out the stored verdicts, and releases the entries that need none. `hasAllKeys` follows a fresh answer. */
  apply(hasAllKeys = false): Promise<void> {
    return this.#inTurn(() => this.#apply(hasAllKeys));
  }

  /** A later page that starts offline must not show a closed page's disputed edits, or it would halt with them. */
  async #dispute({ page, url, row, isOpen }: ListedPage, wasAsked: boolean): Promise<void> {
    this.#disputed.add(page);
    if (wasAsked && !isOpen && !row.isDisputed) await this.#put(page, { ...row, isDisputed: true }, url);
  }

  /** The answer to a token does not say whose the cookie is. An open page with a doubtful cookie finds that out itself. */
  #judgeable(pages: ListedPage[]): ListedPage[] {
    const needsCookie = ({ isOpen, row }: ListedPage): boolean => Boolean(isOpen && row.mayBeForeign);
    return pages.filter((listed) => !listed.row.verdict && !(this.settling.options.token && needsCookie(listed)));
  }

  async #release(listed: ListedPage): Promise<void> {
    if (listed.isOpen) this.#cleared.add(listed.page);
    else await this.setVerdict(listed, "release");
  }

  async #apply(hasAllKeys: boolean): Promise<void> {
    const { remuda } = this.settling;
    const { succession } = this;
    const cleared = this.#cleared;
    this.#cleared = new Set();
    const pages = await this.pages();
    for (const { page, row } of pages) if (cleared.has(page)) row.verdict ??= "release";
    const actionOf = (page: string): HeldAction => {
      const row = pages.find((it) => it.page === page)?.row;
      return row?.verdict ?? (this.#disputed.has(page) || (row && isSetAside(row)) ? "set-aside" : "keep");
    };
    const namesOf = (some: ListedPage[]): string[] => some.map(({ page }) => page);
    const own = pages.filter(({ row }) => row.streamId === remuda.session.streamId);
    const earlier = pages.filter((listed) => !own.includes(listed));
    const isReleased = ({ row }: ListedPage): boolean => row.verdict === "release";
    try {
      await this.#forEachStream(earlier, (client, some) => settleWork(client, { pages: namesOf(some), actionOf }));
      // The next start tries again, so a failure must not hold back the work of this stream.
      if (earlier.some(isReleased)) await succession?.carryReleased().catch(this.settling.report);
      await settleWork(remuda, { pages: namesOf(own), actionOf, hasAllKeys, found: this.#found, moved: succession });
    } finally {
      if (pages.some(isReleased)) remuda.dispatchEvent(new Event("settled"));
    }
    const held = await heldEntries(remuda);
    this.#startSearches(held);
    await this.#deleteSettled(pages, held);
    await this.#adoptPages(held.filter(({ hold }) => hold.page && pages.every(({ page }) => page !== hold.page)));
  }

  /** An entry can be uncertain after a change of the stream, or of the device's key. */
  #startSearches(held: HeldEntry[]): void {
    const { answer, options, report } = this.settling;
    if (options.offline) return;
    for (const { entry, hold, lane } of held) {
      const isUncertain = hold.reason === "uncertain" && hold.streamId === answer.streamId && !this.#found.has(entry);
      if (isUncertain && !this.#searchedLanes.has(lane)) this.#search(lane).catch(report);
    }
  }

  async #search(lane: string): Promise<void> {
    const { remuda, answer } = this.settling;
    this.#searchedLanes.add(lane);
    const searching = findCopies(remuda, lane, answer, this.formers.at(-1));
    const results = await searching.finally(() => this.#searchedLanes.delete(lane));
    for (const { entry, found } of results) this.#found.set(entry, found);
    await this.apply();
  }

  async #deleteSettled(pages: ListedPage[], held: HeldEntry[]): Promise<void> {
    // An open page may still show discarded edits. Their row tells it that they are not the user's.
    const keepsDiscarded = pages.some(({ isOpen }) => isOpen);
    for (const listed of pages) {
      const { page, row, isOpen } = listed;
      const isDone = row.verdict === "release" ? !isOpen : row.verdict && !keepsDiscarded;
      if (isDone && this.#isOfEndpoint(listed) && held.every(({ hold }) => hold.page !== page))
        await this.settling.cache.pages.delete(page);
    }
  }

  /** A page of another endpoint may have started on a stream that this one never named. */
  async #adoptPages(entries: HeldEntry[]): Promise<void> {
    if (entries.length === 0) return;
    const { streamId } = this.settling.answer;
    const pages = entries.filter(({ hold }) => hold.streamId === streamId).map(({ hold }) => hold.page);
    for (const { page, row } of await this.settling.cache.pages.list())
      if (pages.includes(page) && !this.isOfTenant(row.streamId)) await this.#put(page, { ...row, streamId });
  }

  /** Another endpoint may store its appends in a partition, where this client cannot see them. */
  #isOfEndpoint({ url }: ListedPage): boolean {
    return url === this.settling.cache.pages.url;
  }

  async #put(page: string, row: HeldPage, url?: string): Promise<void> {
    const { remuda, cache } = this.settling;
    // The user may have signed out meanwhile.
    if (remuda.hasLostUser || remuda.port.isClosed) throw remuda.ended;
    await cache.pages.put(page, row, url);
  }

  /** Runs `task` with a client of each stream that has pages, oldest first. */
  async #forEachStream(all: ListedPage[], task: (client: Remuda, pages: ListedPage[]) => Promise<void>): Promise<void> {
    const { remuda, answer, openOffline } = this.settling;
    for (const stream of [...this.formers, answer]) {
      const pages = all.filter(({ row }) => row.streamId === stream.streamId);
      if (pages.length === 0) continue;
      const client = stream === answer ? remuda : await openOffline(stream);
      try {
        await task(client, pages);
      } finally {
        if (client !== remuda) await client.close();
      }
    }
  }
}
