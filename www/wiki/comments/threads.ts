/**
 * Groups a page's comments into threads. The comments are one list in the page's document, and a reply names the
 * first comment of its thread. A comment of an earlier release is therefore a thread without replies.
 */
import { digest } from "lib0/hash/sha256";
import * as Y from "yjs";
import { hex } from "../bytes.js";
import { COMMENTS } from "../names.js";
import type { Member } from "../service.js";
import type { Anchor } from "./quotes.js";

const ID_BYTES = 6;

export interface Comment {
  by: string;
  name: string;
  atMs: number;
  text: string;
  /** What was selected. */
  quote?: string;
  /** Where the quote is. Releases through 0.7.0 did not store it. */
  anchor?: Anchor;
  /** The text just before the quote. Releases through 0.8.0 did not store it. */
  prefix?: string;
  /** Where restored versions have the quote. Any member may write it, so it is apart from the signed `anchor`. */
  restoredAnchor?: Anchor;
  /** The id of the thread that this comment answers. */
  replyTo?: string;
  isDone?: boolean;
  editedAtMs?: number;
}

export type Fields = Y.Map<Comment[keyof Comment]>;
export type Writer = Pick<Member, "holderKey" | "name" | "users">;

export interface Thread {
  /** The id of the comment that started it, also after that comment's deletion. */
  id: string;
  comments: [Fields, ...Fields[]];
  /** A reply that the closing member had not received keeps the thread open. */
  isOpen: boolean;
}

export const commentsOf = (doc: Y.Doc): Y.Array<Fields> => doc.getArray(COMMENTS);

const ids = new WeakMap<Fields, string>();

/** Unlike a Yjs id, it outlasts an export. It is a hash, because browsers and the server store it unencrypted. */
export function idOf(comment: Fields): string {
  const known = ids.get(comment);
  if (known) return known;
  const source = new TextEncoder().encode(`${comment.get("by")} ${comment.get("atMs")}`);
  const id = hex(digest(source).subarray(0, ID_BYTES));
  ids.set(comment, id);
  return id;
}

export const isOwn = (comment: Fields, { holderKey, users = [] }: Writer): boolean =>
  [holderKey, ...users].includes(String(comment.get("by")));

export function threadsOf(doc: Y.Doc): Thread[] {
  const threads: Thread[] = [];
  const byId = new Map<string, Thread>();
  for (const comment of commentsOf(doc)) {
    const replyTo = comment.get("replyTo");
    const isReply = typeof replyTo === "string";
    const isOpen = comment.get("isDone") !== true;
    const answered = isReply && byId.get(replyTo);
    if (answered) {
      answered.comments.push(comment);
      answered.isOpen ||= isOpen;
      continue;
    }
    const thread: Thread = { id: isReply ? replyTo : idOf(comment), comments: [comment], isOpen };
    threads.push(thread);
    byId.set(thread.id, thread);
  }
  return threads;
}

export function addComment(
  doc: Y.Doc,
  { holderKey: by, name }: Writer,
  content: Pick<Comment, "text" | "quote" | "anchor" | "prefix" | "replyTo">,
): void {
  const list = commentsOf(doc);
  // The author and the time make the id, and a browser can round its clock.
  const taken = new Set(list.map((comment) => comment.get("by") === by && comment.get("atMs")));
  let atMs = Date.now();
  while (taken.has(atMs)) atMs++;
  list.push([new Y.Map(Object.entries({ by, name, atMs, ...content }))]);
}

export function setOpen(doc: Y.Doc, { comments }: Thread, isOpen: boolean): void {
  doc.transact(() => {
    for (const comment of comments) comment.set("isDone", !isOpen);
  });
}

/** A member reads every open thread, and the closed ones in which they have written. */
export const concerns = ({ isOpen, comments }: Thread, member: Writer): boolean =>
  isOpen || comments.some((comment) => isOwn(comment, member));

/** For each thread that concerns `member`, the ids of the comments that others wrote. */
export const threadsToRead = (doc: Y.Doc, member: Writer): string[][] =>
  threadsOf(doc)
    .filter((thread) => concerns(thread, member))
    .map(({ comments }) => comments.filter((comment) => !isOwn(comment, member)).map(idOf));
