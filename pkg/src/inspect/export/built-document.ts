/** Applies a snapshot and the edits after it, by the rules and the limits of a client. */
import type * as Yjs from "yjs";
import { RemudaError } from "../../common/error.js";
import type { PlaceKey } from "../../common/place.js";
import { isLeftOut, unpack } from "../../documents/content.js";
import { costOf, costOfContent } from "../../documents/cost.js";
import { findConflict } from "../../documents/find-conflict.js";
import { type Entry, Joiner } from "../../documents/message.js";
import { isMark } from "../../documents/proof-mark.js";
import { applyAll, screen } from "../../documents/update-rules.js";
import { HeapBudget } from "../../yjs/heap-budget.js";
import type { Signer, SnapshotEvent } from "./events.js";

/** The kind of the entry by which a snapshot says that a member has accepted a loss. */
const GAP_ACCEPTED = 255;

export interface Edit {
  place: PlaceKey;
  entry: Entry;
}

export interface Snapshot extends SnapshotEvent, Signer {
  content: Uint8Array;
}

export class BuiltDocument {
  readonly doc: Yjs.Doc;
  /** Undefined if a client would not use it. */
  readonly snapshot: Snapshot | undefined;
  readonly editors = new Set<string>();
  /** Counts the updates that may be honest, but are too large. */
  leftOut = 0;
  /** Counts the updates that no reader applies. */
  skipped = 0;
  /** The snapshot says that its own history was incomplete or unproven. */
  hasGap = false;
  readonly #joiner = new Joiner();
  readonly #heap: HeapBudget;
  #isFull = false;

  constructor(
    private readonly yjs: typeof Yjs,
    snapshot: Snapshot | undefined,
    edits: Edit[],
  ) {
    this.doc = new yjs.Doc();
    // The report's text is a second copy.
    this.#heap = new HeapBudget(yjs, () => this.doc, 2);
    this.snapshot = snapshot && this.#fits(snapshot.content) ? snapshot : undefined;
    if (this.snapshot) this.#hydrate(unpack(this.snapshot.content));
    else if (snapshot) this.leftOut += 1;
    for (const { place, entry } of edits) {
      const isApplied = place <= (this.snapshot?.place ?? "") || this.#add(entry);
      if (isApplied && entry[2]?.author) this.editors.add(entry[2].author);
    }
  }

  #fits(content: Uint8Array): boolean {
    try {
      const cost = costOfContent(content);
      return cost.verdict === "within-limits" && !this.#heap.admit(() => [cost]);
    } catch (thrown) {
      if (RemudaError.from(thrown).code === "client/document-too-large") return false;
      throw thrown;
    }
  }

  #hydrate(entries: Entry[]): void {
    this.leftOut += entries.filter(isLeftOut).length;
    this.hasGap = entries.some(isMark) || entries.some(([[kind], atMs]) => atMs === 0 && kind === GAP_ACCEPTED);
    const updates = entries.flatMap((entry) => (isLeftOut(entry) ? [] : (this.#joiner.take(...entry) ?? [])));
    this.skipped += applyAll(this.yjs, this.doc, updates).length;
  }

  /** Returns whether the record has completed an update that was applied. */
  #add(entry: Entry): boolean {
    const { yjs, doc } = this;
    const update = this.#joiner.take(...entry);
    if (!update) return false;
    this.#isFull ||= this.#heap.admit((clockOf) => [costOf(update, clockOf)]) !== null;
    const screened = this.#isFull ? null : screen(yjs, [update]);
    if (!screened || screened.tooLarge.length > 0) {
      this.leftOut += 1;
      return false;
    }
    let isApplied = false;
    applyAll(yjs, doc, screened.wellFormed, null, () => {
      if (entry[2]?.author && findConflict(yjs, doc, update)) return;
      yjs.applyUpdate(doc, update);
      isApplied = true;
    });
    if (!isApplied) this.skipped += 1;
    return isApplied;
  }
}
