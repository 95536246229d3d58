/** The carets of the teammates on the open page. */
import type { AnyExtension } from "@tiptap/core";
import { CollaborationCaret } from "remuda/tiptap";
import type { Awareness } from "y-protocols/awareness";
import { element } from "../shared/dom.js";
import { tinted } from "./people.js";

/** A member's awareness state. */
export interface Presence {
  user?: { name: string; color: string; holderKey: string };
  /** The lane of the open page. The tree's awareness carries the carets of all pages. */
  page?: string;
}

export interface CaretParts {
  awareness: Awareness;
  lane: string;
  /** The carets of this member's other tabs are not shown. */
  holderKey: string;
}

export const carets = ({ awareness, lane, holderKey }: CaretParts): AnyExtension =>
  CollaborationCaret.configure({
    provider: { awareness },
    filter: ({ page, user }: Presence) => page === lane && user?.holderKey !== holderKey,
    render: ({ name = "", color = "" }) =>
      tinted(element("span", { class: "caret" }, element("span", { dir: "auto" }, name)), color),
  });
