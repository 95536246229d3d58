/** Edits that name their place by its text. */
import type { Member } from "./member.js";

export type Action = (member: Member) => unknown;
export const pasteAtEnd = (member: Member, html: string) =>
  member.at("End.").press("Enter").editor.view.pasteHTML(html);
export const cut = (first: string, last?: string) => (it: Member) => it.select(first, last).cutSelection();
export const move = (first: string, last?: string) => (it: Member) => pasteAtEnd(it, cut(first, last)(it));
export const erase = (first: string, last?: string) => (it: Member) =>
  it.select(first, last).run((c) => c.deleteSelection());
export const replace = (old: string, text: string) => (it: Member) => it.select(old).type(text);
export const after = (old: string, text: string) => (it: Member) => it.at(old).type(text);
export const before = (old: string, text: string) => (it: Member) => it.at(old, "start").type(text);
export const below = (old: string, text: string) => (it: Member) => it.at(old).press("Enter").type(text);
export const undo: Action = (it) => it.run((c) => c.undo());
export const both =
  (...actions: Action[]) =>
  (it: Member) =>
    actions.map((action) => action(it));
export const backspace = (text: string) => (it: Member) => {
  const end = it.at(text).editor.state.selection.head;
  for (let to = end; to > end - text.length; to--) it.run((c) => c.deleteRange({ from: to - 1, to }));
};
