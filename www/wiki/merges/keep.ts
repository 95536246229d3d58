/** Stores displaced text in the history of its page. */
import type { JSONContent } from "@tiptap/core";
import { append, type Passage, showPassages, watchHiddenText } from "remuda/tiptap/internal";
import type { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { History } from "../history/versions.js";
import { pageOf } from "../layout.js";
import { contentOf } from "../text.js";
import { type Displaced, displacedText, hasUnsavedRemovals, lossesIn, recordEdit } from "./displaced.js";
import { watchLostTitles } from "./lost-titles.js";

type Page = Pick<RemudaProvider, "doc" | "durableDoc" | "pendingDurable" | "whenLoaded" | "on">;

export interface Keeper {
  /** A short, stable name of this device's member. */
  member(): string;
  mayWrite(): boolean;
  page(lane: string): Page;
  onError(error: unknown): void;
  /** Called after each change of the page, with the member's hidden text. */
  onStranded?(passages: Passage[]): void;
}

/** `provider` has a page or the tree. */
export function keepDisplaced(provider: Page, keeper: Keeper): void {
  const { doc } = provider;
  keepStranded(provider, keeper);
  const keep = (page: Y.Doc, before: Y.Doc, displaced: Displaced): void =>
    new History(page).saveDisplaced(contentOf(before), displaced);
  const keepField = async (page: Page, displaced: Displaced): Promise<void> => {
    await page.whenLoaded;
    keep(page.doc, page.doc, displaced);
  };
  watchLostTitles(doc, keeper.member, (lane, title) => {
    if (keeper.mayWrite()) keepField(keeper.page(lane), title).catch(keeper.onError);
  });
  doc.on("afterTransaction", (transaction: Y.Transaction) => {
    if (transaction.local) return recordEdit(transaction, keeper.member());
    // A reader's version could never be sent, unless it waits with the reader's earlier edits.
    if (transaction.deleteSet.clients.size === 0 || !(keeper.mayWrite() || provider.pendingDurable > 0)) return;
    const { before, fields } = lossesIn(transaction, keeper.member());
    const texts = before ? displacedText(before, doc).filter(({ by }) => by === keeper.member()) : [];
    if (texts.length + fields.length === 0) return;

    queueMicrotask(() => {
      // Signing out empties the document.
      if (doc.store.clients.size === 0) return;
      for (const text of texts) keep(doc, before as Y.Doc, text);
      for (const [lane, field] of fields) keepField(lane ? keeper.page(lane) : provider, field).catch(keeper.onError);
    });
  });
  // While a block's deletion is on its way, the saved page can get text in that block, from a member who then leaves.
  let doomed: { content: JSONContent; texts: Displaced[] } | null = null;
  provider.on("durable", () => {
    if (provider.pendingDurable > 0 && hasUnsavedRemovals(doc, provider.durableDoc)) {
      const texts = displacedText(provider.durableDoc, doc);
      if (texts.length > 0) doomed = { content: contentOf(provider.durableDoc), texts };
    } else if (doomed) {
      const { content, texts } = doomed;
      doomed = null;
      if (doc.store.clients.size > 0) for (const text of texts) new History(doc).saveDisplaced(content, text);
    }
  });
}

/** Stores a version with each member's hidden text, so that it outlasts the note. */
function keepStranded(provider: Page, keeper: Keeper): void {
  const { doc } = provider;
  const onChecked = (passages: Passage[]): void => {
    const member = keeper.member();
    const byMember = new Map<string, Passage[]>();
    for (const passage of passages) append(byMember, passage.by, passage);
    // The typist may have left, so a member who has edited the page stores the version too.
    const hasEdited = provider.pendingDurable > 0 || doc.store.clients.has(doc.clientID);
    for (const [by, own] of keeper.mayWrite() ? byMember : []) {
      const history = new History(doc);
      const text = own.map((passage) => passage.text).join("\n");
      const displaced: Displaced = { key: (own[0] as Passage).key, by, kind: "text", text, isStranded: true };
      if ((hasEdited || by === member) && !history.hasDisplaced(displaced))
        history.saveDisplaced(contentWithStranded(doc, by), displaced);
    }
    keeper.onStranded?.(byMember.get(member) ?? []);
  };
  watchHiddenText(pageOf(doc), { member: keeper.member, mayWrite: keeper.mayWrite, onChecked });
}

/** The page with all the member's hidden text put back. */
function contentWithStranded(doc: Y.Doc, member: string): JSONContent {
  const copy = new Y.Doc();
  Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc));
  showPassages(pageOf(copy), ({ by }) => by === member);
  return contentOf(copy);
}
