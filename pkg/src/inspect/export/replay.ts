/** Gives the snapshot and the batches of an exported document to the fold that readers use, and notes what it lacks. */
import type * as Yjs from "yjs";
import { RemudaError } from "../../common/error.js";
import type { PlaceKey } from "../../common/place.js";
import { unpack, updatesOf } from "../../documents/content.js";
import { Fold, type Signed } from "../../documents/fold.js";
import type { Entry } from "../../documents/message.js";
import { isMark } from "../../documents/proof-mark.js";
import type { Signer, SnapshotEvent } from "./events.js";

/** The report's text is a second copy of the document. */
const COPIES = 2;

/** The edits of one document under one checkpoint or receipt. */
export interface Batch {
  place: PlaceKey;
  committedAtMs: number;
  /** The date of the stream's batch before this one, which may be of another lane. */
  followsMs: number;
  entries: Entry[];
}

export interface Snapshot extends SnapshotEvent, Signer {
  content: Uint8Array;
}

export interface Replayed {
  doc: Yjs.Doc;
  /** Undefined if a client would not use it. */
  snapshot: Snapshot | undefined;
  editors: Set<string>;
  /** Counts the updates that may be honest, but are too large. */
  leftOut: number;
  /** Counts the updates that no reader applies. */
  skipped: number;
  /** The snapshot says that its own history was incomplete or unproven. */
  hasGap: boolean;
}

export function replay(yjs: typeof Yjs, offered: Snapshot | undefined, batches: Batch[]): Replayed {
  const doc = new yjs.Doc();
  const fold = new Fold(yjs, () => doc, COPIES);
  const snapshot = offered && isUsable(fold, offered) ? offered : undefined;
  const covered = snapshot ? unpack(snapshot.content) : [];
  fold.restore(covered);
  let skipped = fold.flush();

  const editors = new Set<string>();
  const apply = (update: Uint8Array, { last }: Signed): void => {
    yjs.applyUpdate(doc, update);
    if (last?.author) editors.add(last.author);
  };
  const refused: Entry[][] = [];
  for (const { place, committedAtMs, followsMs, entries } of batches) {
    if (snapshot && place <= snapshot.place) {
      for (const [, , signed] of entries) if (signed?.author) editors.add(signed.author);
    } else if (refused.length > 0 || fold.admit(entries)) {
      refused.push(entries);
    } else {
      fold.joiner.expire(followsMs);
      skipped += fold.add(entries, apply).malformed;
      fold.joiner.expire(committedAtMs);
    }
  }
  const unfitting = refused.length > 0 ? updatesOf([...fold.joiner.unfinished(), ...refused.flat()]).length : 0;
  const leftOut = fold.leftOut.size + unfitting + Number(offered !== snapshot);
  return { doc, snapshot, editors, leftOut, skipped, hasGap: fold.hasAcceptedGap || covered.some(isMark) };
}

function isUsable(fold: Fold, { content }: Snapshot): boolean {
  try {
    return !fold.admitSnapshot(content);
  } catch (thrown) {
    if (RemudaError.from(thrown).code === "client/document-too-large") return false;
    throw thrown;
  }
}
