/** A client that has started from a cached answer, or whose sign-in has ended. Its changes are held until the endpoint confirms who is signed in. */

import type { Hold } from "../../cbqs/page/session.js";
import { disputedError } from "../../documents/error.js";
import { hold as holdLock, type Locks, untilAborted } from "../../runtime/locks.js";
import type { AccessAnswer } from "../types.js";
import { isAuthor, requireClaim } from "./disputes.js";
import { type HeldPage, type ListedPage, pageLock } from "./held-pages.js";
import type { Settler } from "./settler.js";
import { announceHeld } from "./watch-held.js";

type Doubts = Pick<HeldPage, "isKnown" | "mayBeForeign" | "signIn" | "isSignedOut">;

export class UnconfirmedPage {
  /** Releases the page's lock, once it can hold no further change. */
  readonly #end = new AbortController();
  #isDisowned = false;

  private constructor(
    private readonly settler: Settler,
    private readonly hold: Hold,
    private readonly row: HeldPage,
  ) {}

  static async open(settler: Settler, hold: Hold, doubts: Doubts): Promise<UnconfirmedPage> {
    const { remuda, cache, answer } = settler.settling;
    const row: HeldPage = { streamId: answer.streamId, user: answer.user, sinceMs: Date.now(), ...doubts };
    const page = new UnconfirmedPage(settler, hold, row);
    remuda.addEventListener("status", () => (remuda.port.isClosed || remuda.hasLostUser) && page.#end.abort());
    const locks = remuda.session.store.profile.navigator.locks as unknown as Locks;
    await holdLock(locks, pageLock(hold.page), {}, untilAborted(page.#end.signal));
    await cache.pages.put(hold.page, page.row);
    announceHeld(remuda);
    return page;
  }

  /** A 401 casts no doubt on the changes before it, so only the next one marks the page's row. */
  noteRefusal(): void {
    if (this.row.isSignedOut) return;
    const { cache } = this.settler.settling;
    this.hold.beforeChange = async () => {
      await cache.pages.noteSignedOut(this.hold.page);
      this.row.isSignedOut = true;
      this.hold.beforeChange = undefined;
    };
  }

  /** Throws `client/changes-disputed` if this page has or shows changes that stay set aside, and `client/user-changed` if they are disowned. */
  async confirm(answer: AccessAnswer): Promise<void> {
    const { hold, settler } = this;
    const { remuda, cache, report } = settler.settling;
    if (this.#end.signal.aborted) return;
    if (hold.isActive) {
      // An open page may have started after this request. It gets its verdict from a later one.
      const closed = (await settler.pages()).filter(({ isOpen }) => !isOpen);
      const unclaimed = await settler.judge(answer, closed, () => true);
      if (unclaimed.some((page) => hold.shown.has(page))) throw disputedError();
      const isOwn = await this.#isOwn(answer);
      this.#isDisowned = isOwn === false;
      requireClaim(isOwn);
      await settler.setVerdict({ page: hold.page, url: cache.pages.url, isOpen: true, row: this.row }, "release");
      hold.isActive = false;
      remuda.dispatchEvent(new Event("confirmed"));
    }
    await Promise.allSettled(hold.writes);
    // The verdict is stored, so a failure does not undo the confirmation. The announcement starts another attempt.
    await settler.apply(answer.streamId === this.row.streamId).catch(report);
    this.#end.abort();
    announceHeld(remuda);
  }

  /**
   * Sets the changes aside for the cached user to judge, or deletes them if that user has disowned them.
   * The client halts first, so that its waits end with that cause.
   */
  async takeBack(halt: () => Promise<void>): Promise<void> {
    const { hold, settler } = this;
    if (!hold.isActive) return;
    const { pages } = settler.settling.cache;
    const doubted: HeldPage = { ...this.row, isKnown: false, mayBeForeign: true, isContested: true };
    await pages.put(hold.page, this.#isDisowned ? { ...doubted, verdict: "discard" } : doubted);
    await pages.contest();
    await halt();
    await Promise.allSettled(hold.writes);
    await settler.apply();
    announceHeld(settler.settling.remuda);
  }

  /** Whether the confirmed user has made the changes that this page holds or shows. After evidence against that, the user must say. */
  async #isOwn(answer: AccessAnswer): Promise<unknown> {
    const { hold, settler } = this;
    const { remuda } = settler.settling;
    await Promise.allSettled(hold.writes);
    const doubted: ListedPage[] = [];
    for (const listed of await settler.pages()) {
      const isThis = listed.page === hold.page;
      if (isThis && listed.row.verdict === "discard") return false;
      const isInPage = isThis || hold.shown.has(listed.page);
      if (isInPage && !(await isAuthor(remuda, listed.row, answer))) doubted.push(listed);
    }
    const { changes } = await settler.question(doubted);
    // Another page may have deleted the edits that this one still shows.
    const shown = doubted.find(({ page }) => page !== hold.page);
    const question = changes ?? (shown && { sinceMs: shown.row.sinceMs, appends: 0, documents: 1 });
    return question ? remuda.session.askUser?.(question) : true;
  }
}
