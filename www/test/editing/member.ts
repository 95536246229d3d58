/** One member's editor on the wiki's schema, with the wiki's handling of merges. */
import type { Extensions } from "@tiptap/core";
import { Collaboration } from "remuda/tiptap";
import { discardPassages, showPassages } from "remuda/tiptap/internal";
import type * as Y from "yjs";
import { Member as Typist } from "../../../pkg/test/tiptap/member.js";
import { Catalog } from "../../wiki/catalog.js";
import { CONTENT } from "../../wiki/content/schema.js";
import { pageOf } from "../../wiki/layout.js";
import { keepDisplaced } from "../../wiki/merges/keep.js";
import { TEXT } from "../../wiki/names.js";

export { sync } from "../../../pkg/test/tiptap/member.js";

export const LANE = "lane";

function setUpWiki(member: Typist): Extensions {
  const { doc, name } = member;
  const page = {
    doc,
    durableDoc: doc,
    pendingDurable: 0,
    whenLoaded: Promise.resolve(),
    on: (_: string, it: never) => it,
  };
  keepDisplaced(page, {
    member: () => name,
    mayWrite: () => true,
    page: () => page,
    onError: (error) => Promise.reject(error),
    onStranded(passages) {
      member.hidden = passages.map(({ key, text }) => ({
        key,
        text,
        restore: () => showPassages(pageOf(doc), (it) => it.key === key),
        discard: () => discardPassages(pageOf(doc), (it) => it.key === key),
      }));
    },
  });
  return [...CONTENT, Collaboration.configure({ document: doc, field: TEXT, recovery: false })];
}

export class Member extends Typist {
  readonly catalog = new Catalog(this.doc);

  constructor(name: string, client: number, stored: Y.Doc) {
    super(name, client, stored, setUpWiki);
  }
}
