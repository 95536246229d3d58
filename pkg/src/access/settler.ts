/**
 * Settles the appends, edits and files of a user's unconfirmed pages, whether those are open, frozen or closed.
 * A fresh answer gives a page its verdict. Every later step can be repeated, so tabs need no lock that a frozen one could keep.
 */

import type { HeldAction, HeldEntry, SearchResult } from "../cbqs/held.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Changes } from "../cbqs/session.js";
import { limited } from "../common/scheduling.js";
import { disputedError } from "../documents/error.js";
import type { AccessCache } from "./cache.js";
import { isAuthor } from "./disputes.js";
import { decideAppends, findCopies, heldEntries, type MovedEntries } from "./held-appends.js";
import { type HeldPage, isSetAside, type ListedPage } from "./held-pages.js";
import { HeldRows } from "./held-rows.js";
import type { AccessAnswer, AccessOptions } from "./types.js";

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
export interface Succession extends MovedEntries {
  /** Moves the edits and files of earlier streams. */
  carryRows(): Promise<void>;
}

interface Question {
  /** The pages that have changes. */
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
      if (isAuthor(listed.row, answer)) await this.#release(listed);
      else doubted.push(listed);
    }
    const question = await this.question(doubted.filter(mayAsk));
    const isOwn = question.changes && (await remuda.session.askUser?.(question.changes));
    const isDecided = typeof isOwn === "boolean";
    for (const listed of doubted) {
      const isAsked = question.pages.includes(listed);
      const isEmpty = !isAsked && mayAsk(listed) && !listed.isOpen && this.#isOfEndpoint(listed);
      if (isAsked && isOwn === true) await this.#release(listed);
      else if ((isAsked && isDecided) || isEmpty) await this.setVerdict(listed, "discard");
      else await this.#dispute(listed, mayAsk(listed));
    }
    if (question.changes && !isDecided) {
      for (const lane of question.documents) remuda.session.disputedLanes.add(lane);
      report(disputedError());
    }
    return isOwn === true ? [] : question.pages.map(({ page }) => page);
  }

  setVerdict({ page, url, row }: ListedPage, verdict: "release" | "discard"): Promise<void> {
    return this.#put(page, { ...row, user: this.settling.answer.user, isKnown: verdict === "release", verdict }, url);
  }

  /** What the user would be asked about these pages. */
  async question(all: ListedPage[]): Promise<Question> {
    const pages: ListedPage[] = [];
    const documents = new Set<string>();
    let appends = 0;
    await this.#forEachStream(all, async (client, ofStream) => {
      const entries = await heldEntries(client);
      for (const listed of ofStream) {
        const rows = new HeldRows(client, listed.page);
        const edits = await rows.edits();
        // A document copies its offline edits to the outbox. A queued file counts as an append.
        const own = entries.filter(({ hold, lane }) => hold.page === listed.page && !edits.has(lane));
        const count = own.length + (await rows.files()).length;
        if (count + edits.size > 0) pages.push(listed);
        for (const lane of edits.keys()) documents.add(lane);
        appends += count;
      }
    });
    const sinceMs = Math.min(...pages.map(({ row }) => row.sinceMs));
    const changes = pages.length > 0 ? { sinceMs, appends, documents: documents.size } : undefined;
    return { pages, documents, changes };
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
    let hasSettledRows = false;
    await this.#forEachStream(pages, async (client, ofStream) => {
      for (const { page, row } of ofStream.filter((it) => it.row.verdict)) {
        const isOwn = row.verdict === "release";
        const hasRows = await new HeldRows(client, page).settle(isOwn);
        hasSettledRows ||= hasRows && isOwn;
      }
      // Without the owner's signature, an earlier stream keeps its outbox.
      if (client !== remuda) await decideAppends(client, { actionOf });
    });
    if (hasSettledRows) await this.#announceSettled();
    const held = await decideAppends(remuda, { actionOf, hasAllKeys, found: this.#found, moved: succession });
    this.#startSearches(held);
    await this.#deleteSettled(pages, held);
    await this.#adoptPages(held.filter(({ hold }) => hold.page && pages.every(({ page }) => page !== hold.page)));
  }

  /** The next attempt finds no held rows, so a failure in an earlier stream must not hold back those of this one. */
  async #announceSettled(): Promise<void> {
    try {
      await this.succession?.carryRows();
    } finally {
      this.settling.remuda.dispatchEvent(new Event("settled"));
    }
  }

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

  /** Runs `task` with a client of each stream, oldest first, once all edits of its pages are in rows. */
  async #forEachStream(all: ListedPage[], task: (client: Remuda, pages: ListedPage[]) => Promise<void>): Promise<void> {
    const { remuda, answer, openOffline } = this.settling;
    for (const stream of [...this.formers, answer]) {
      const pages = all.filter(({ row }) => row.streamId === stream.streamId);
      if (pages.length === 0) continue;
      const client = stream === answer ? remuda : await openOffline(stream);
      try {
        for (const { page } of pages) await new HeldRows(client, page).recoverUnloaded();
        await task(client, pages);
      } finally {
        if (client !== remuda) await client.close();
      }
    }
  }
}
