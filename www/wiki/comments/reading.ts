/** Notes which comments of the open page the member reads, and counts the open and unread threads above its title. */
import { counted } from "../../audit/words.js";
import { byTestId, element, say } from "../../shared/dom.js";
import type { ReadComments } from "./read-comments.js";
import { concerns, type Fields, idOf, isOwn, type Thread, type Writer } from "./threads.js";

export interface ReadingParts {
  read: ReadComments;
  me(): Writer;
  elementOf(comment: Fields): HTMLElement | undefined;
  goTo(comment: Fields): void;
  signal: AbortSignal;
}

export class Reading {
  readonly #summary = element("button", { type: "button", class: "thread-count", "data-testid": "thread-count" });
  /** They keep their label until the member leaves the page. */
  readonly #readInThisVisit = new Set<string>();
  /** The closed threads that had unread comments in this visit. They show until the member leaves the page. */
  readonly #answered = new Set<string>();
  /** The threads that concern the member. */
  #threads: Thread[] = [];

  constructor(private readonly parts: ReadingParts) {
    const { signal, goTo } = parts;
    const scroller = byTestId("page");
    byTestId("article").prepend(this.#summary);
    this.#summary.addEventListener("click", () => {
      const first = this.#unread[0] ?? this.#threads.find(({ isOpen }) => isOpen)?.comments[0];
      if (first) goTo(first);
    });
    // A comment that arrives on an unattended screen stays unread, until the member acts in the page or leaves it.
    const readVisible = (): void => this.#readVisible();
    for (const name of ["click", "keydown"]) scroller.addEventListener(name, readVisible, { signal });
    scroller.addEventListener("scroll", () => scroller.scrollTop > 0 && readVisible(), { signal, passive: true });
    document.addEventListener("visibilitychange", () => document.hidden && readVisible(), { signal });
    signal.addEventListener("abort", () => {
      if (!document.hidden) readVisible();
      this.#summary.remove();
    });
  }

  show(threads: Thread[]): void {
    this.#threads = threads.filter((thread) => concerns(thread, this.parts.me()));
    const unread = this.#threads.filter(({ comments }) => comments.some((it) => this.#isUnread(it)));
    const answered = unread.filter(({ isOpen }) => !isOpen);
    const open = threads.filter(({ isOpen }) => isOpen);
    for (const { id } of answered) this.#answered.add(id);
    for (const { id } of open) this.#answered.delete(id);
    const counts = [
      open.length > 0 && counted(open.length, "open thread"),
      unread.length > answered.length && `${unread.length - answered.length} unread`,
      answered.length > 0 && counted(answered.length, "unread resolved thread"),
    ].filter(Boolean);
    this.#summary.hidden = counts.length === 0;
    this.#summary.toggleAttribute("data-unread", unread.length > 0);
    say(this.#summary, counts.join(", "));
  }

  /** Whether the thread shows without **Show resolved**. */
  shows({ id, isOpen }: Thread): boolean {
    return isOpen || this.#answered.has(id);
  }

  isNew(comment: Fields): boolean {
    return this.#isUnread(comment) || this.#readInThisVisit.has(idOf(comment));
  }

  markRead(comments: readonly Fields[]): void {
    const ids = comments.filter((it) => this.#isUnread(it)).map(idOf);
    for (const id of ids) this.#readInThisVisit.add(id);
    this.parts.read.add(ids);
  }

  #isUnread(comment: Fields): boolean {
    return !isOwn(comment, this.parts.me()) && !this.parts.read.has(idOf(comment));
  }

  get #unread(): Fields[] {
    return this.#threads.flatMap(({ comments }) => comments.filter((it) => this.#isUnread(it)));
  }

  /** A comment is visible when its end is. */
  #readVisible(): void {
    const unread = this.#unread;
    if (unread.length === 0) return;
    const view = byTestId("page").getBoundingClientRect();
    const isVisible = (comment: Fields): boolean => {
      const end = this.parts.elementOf(comment)?.getBoundingClientRect().bottom ?? 0;
      return end > view.top && end <= view.bottom;
    };
    this.markRead(unread.filter(isVisible));
  }
}
