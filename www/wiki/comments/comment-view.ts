/** The element of one comment. */
import { element } from "../../shared/dom.js";
import { type Byline, byline } from "../authors.js";
import { face } from "../people.js";
import type { Comment } from "./threads.js";

const WHEN = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** Everything that decides the element, apart from its heading. */
export interface Look {
  comment: Comment;
  /** The state of the thread, if this is its first comment. */
  thread: "open" | "closed" | null;
  isOwn: boolean;
  /** The match of a search. */
  hit: { from: number; to: number } | null;
}

export type Actions = Record<"toggle" | "edit" | "remove" | "showQuote", () => void>;

export interface CommentView {
  item: HTMLLIElement;
  showHeading(author: Byline, isNew: boolean): void;
}

/** Its accessible name quotes `text`, because a page has many such buttons. */
export function commentButton(label: string, id: string, text: string, run: () => void): HTMLButtonElement {
  const name = `${label}: ${text.slice(0, 40)}`;
  const attributes = { type: "button", class: "plain", "aria-label": name, "data-testid": `comment-${id}` };
  const button = element("button", attributes, label);
  button.addEventListener("click", run);
  return button;
}

function buttons({ comment: { text }, thread, isOwn }: Look, actions: Actions): HTMLElement {
  return element(
    "span",
    { class: "buttons" },
    thread && commentButton(thread === "open" ? "Done" : "Reopen", "done", text, actions.toggle),
    isOwn && commentButton("Edit", "edit", text, actions.edit),
    isOwn && commentButton("Delete", "delete", text, actions.remove),
  );
}

function quotation(quote: string, show: () => void): HTMLElement {
  const link = element("button", { type: "button", title: "Show in the text", "data-testid": "comment-quote" }, quote);
  link.addEventListener("click", show);
  return element("blockquote", { dir: "auto" }, link);
}

function words({ comment: { text }, hit }: Look): HTMLElement {
  const parts = hit
    ? [text.slice(0, hit.from), element("mark", { class: "hit" }, text.slice(hit.from, hit.to)), text.slice(hit.to)]
    : [text];
  return element("p", { class: "said", dir: "auto" }, ...parts);
}

/** `form` replaces the words and the buttons while the comment is being edited. */
export function commentView(look: Look, form: HTMLElement | undefined, actions: Actions): CommentView {
  const { atMs, quote, editedAtMs, replyTo } = look.comment;
  const date = new Date(atMs);
  const edited = editedAtMs !== undefined && " (edited)";
  const time = element("time", { datetime: date.toISOString() }, WHEN.format(date), edited);
  const resolved = look.thread === "closed" ? [element("span", { class: "resolved" }, "Resolved")] : [];
  const isOrphan = look.thread !== null && replyTo !== undefined;
  const heading = element("p", { class: "by" });
  const item = element(
    "li",
    { class: "comment", tabindex: "-1", "data-testid": "comment" },
    element("span"),
    element(
      "div",
      {},
      heading,
      isOrphan && element("p", { class: "fine" }, "In reply to a deleted comment"),
      quote !== undefined && quotation(quote, actions.showQuote),
      form ?? words(look),
    ),
    !form && (look.thread !== null || look.isOwn) && buttons(look, actions),
  );
  let drawn = "";
  const showHeading = (author: Byline, isNew: boolean): void => {
    // A click on an element that is replaced meanwhile would be lost.
    const state = JSON.stringify([author, isNew]);
    if (state === drawn) return;
    drawn = state;
    item.firstElementChild?.replaceWith(
      author.standing === "unverified"
        ? element("span", { class: "face unknown", "aria-hidden": "true" }, "?")
        : face(author.name, author.key),
    );
    const label = isNew ? [element("span", { class: "new", "data-testid": "comment-new" }, "New")] : [];
    heading.replaceChildren(byline(author), " ", time, ...resolved, ...label);
  };
  return { item, showHeading };
}
