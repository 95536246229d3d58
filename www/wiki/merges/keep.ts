/** Stores displaced text in the history of its page. */
import type { JSONContent } from "@tiptap/core";
import type { RemudaProvider } from "remuda/yjs";
import type * as Y from "yjs";
import { History } from "../history/versions.js";
import { COPIES, ERASED, FORMATS, NODES } from "../names.js";
import { contentOf } from "../text.js";
import { type Displaced, displacedText, hasUnsavedRemovals, lossesIn, recordEdit, writersOf } from "./displaced.js";
import { followErasures, followMoves } from "./follow.js";
import { followFormats } from "./follow-formats.js";
import { followTables } from "./follow-tables.js";
import { watchLostTitles } from "./lost-titles.js";
import { contentWithStranded, hideStrays, strandedText } from "./stranded.js";

/** A typist who is online moves their own text within this time. Two members would each make a copy. */
const TYPIST_MS = 1_200;

type Page = Pick<RemudaProvider, "doc" | "durableDoc" | "pendingDurable" | "whenLoaded" | "on">;

export interface Keeper {
  /** A short, stable name of this device's member. */
  member(): string;
  mayWrite(): boolean;
  page(lane: string): Page;
  onError(error: unknown): void;
  /** Called after each change of the page, with the member's stranded text if there is any. */
  onStranded?(text: Displaced | undefined): void;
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

function keepStranded(provider: Page, keeper: Keeper): void {
  const { doc } = provider;
  let isDue = false;
  let mayHaveErasures = true;
  let mayHaveStrays = true;
  let mayLackFormats = true;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const follow = (member?: string): void => {
    if (!keeper.mayWrite()) return;
    if (mayHaveStrays) hideStrays(doc);
    mayHaveStrays = false;
    followTables(doc);
    if (followMoves(doc, member)) {
      timer ??= setTimeout(() => follow(), TYPIST_MS);
      return;
    }
    clearTimeout(timer);
    timer = undefined;
    if (mayHaveErasures) followErasures(doc);
    mayHaveErasures = false;
    if (mayLackFormats) followFormats(doc);
    mayLackFormats = false;
  };
  for (const type of [doc.getArray(COPIES), doc.getArray(FORMATS), doc.getMap(NODES)])
    type.observe(() => {
      mayLackFormats = true;
    });
  for (const name of [COPIES, ERASED])
    doc.getArray(name).observe(() => {
      mayHaveErasures = true;
    });
  doc.on("afterTransaction", (transaction: Y.Transaction) => {
    mayHaveStrays ||= writersOf(transaction).some((client) => client !== doc.clientID);
  });
  doc.on("destroy", () => clearTimeout(timer));
  const check = (): void => {
    const member = keeper.member();
    follow(member);
    const texts = strandedText(doc);
    // The typist may have left, so a member who has edited the page stores the version too.
    const hasEdited = provider.pendingDurable > 0 || doc.store.clients.has(doc.clientID);
    for (const text of keeper.mayWrite() ? texts : []) {
      const history = new History(doc);
      if ((hasEdited || text.by === member) && !history.hasDisplaced(text))
        history.saveDisplaced(contentWithStranded(doc, text.by), text);
    }
    keeper.onStranded?.(texts.find(({ by }) => by === member));
  };
  const schedule = (): void => {
    if (isDue) return;
    isDue = true;
    queueMicrotask(() => {
      isDue = false;
      check();
    });
  };
  doc.on("update", schedule);
  schedule();
}
