/** Collects the exported edits of Yjs documents. The caller brings Yjs, which is an optional dependency. */
import type * as Yjs from "yjs";
import type { Authorship } from "../../cbqs/author-types.js";
import { fitsHeap } from "../../documents/capacity.js";
import { costOf } from "../../documents/cost.js";
import { decode, Joiner, PART, UPDATE } from "../../documents/message.js";
import { hasOrphans, isWellFormed } from "../../documents/update-rules.js";
import { invalid } from "../../verify/bytes.js";
import type { RecordEvent, Verdict } from "./events.js";
import { type Header, labelOf } from "./format.js";
import type { LaneNames } from "./lane-names.js";
import { quoted, quotedName } from "./names.js";
import { type Batch, replay, type Snapshot } from "./replay.js";
import { readable, StoredText } from "./stored-text.js";
import type { ExportAuditOptions, ExportedDocument } from "./types.js";
import { count, isoDate, present, time } from "./words.js";

/** Consecutive batches of a lane. The joiner finds the entry that completes each edit. */
interface Run {
  batches: Batch[];
  joiner: Joiner;
}

interface Lane {
  archived: Run;
  retained: Run;
  snapshot?: Snapshot;
  /** Other binary content can start like an edit. */
  hasEdit: boolean;
  hasUnsignedEdit: boolean;
  /** Counts the erased records, which may have been edits. */
  erased: number;
}

export class Documents {
  isStrict = false;
  readonly #Y: typeof Yjs;
  readonly #lanes = new Map<string, Lane>();

  constructor(
    yjs: object,
    private readonly readDocument: ExportAuditOptions["readDocument"],
  ) {
    this.#Y = yjs as typeof Yjs;
    if (typeof this.#Y.decodeUpdate !== "function")
      throw invalid('`yjs` must be the module: import * as yjs from "yjs"');
  }

  /** Returns the text that an edit inserts, or null if the payload is no edit. */
  take(
    { type, lane: id, place, committedAtMs, followsMs, editor, erasedAtMs }: RecordEvent,
    content: Uint8Array,
  ): string | null {
    if (erasedAtMs !== undefined) this.#lane(id).erased += 1;
    const kind = decode(content)?.kind;
    if ((kind !== UPDATE && kind !== PART) || !mayApply(editor.authorship, this.isStrict)) return null;
    const lane = this.#lane(id);
    const payload = content.slice();
    const { batches, joiner } = type === "archived" ? lane.archived : lane.retained;
    let batch = batches.at(-1);
    if (batch?.place !== place) {
      joiner.expire(Math.max(batch?.committedAtMs ?? 0, followsMs));
      batch = { place, committedAtMs, followsMs, entries: [] };
      batches.push(batch);
    }
    batch.entries.push([payload, committedAtMs, editor]);
    lane.hasUnsignedEdit ||= editor.authorship === "unsigned";
    const update = joiner.take(payload, committedAtMs);
    const inserted = update && this.#inserted(update);
    lane.hasEdit ||= inserted !== null;
    return inserted;
  }

  snapshot(snapshot: Snapshot): void {
    if (mayApply(snapshot.authorship, this.isStrict)) this.#lane(snapshot.lane).snapshot = snapshot;
  }

  /** Builds one document at a time, so a large wiki needs only the memory of its largest page. */
  list(header: Header, names: LaneNames, verdict: Verdict): ExportedDocument[] {
    const lanes = [...this.#lanes].filter(([id, it]) => it.hasEdit || it.snapshot || names.get(id)?.isDocument);
    return lanes.map(([id, lane]) => {
      const batches = [...lane.archived.batches, ...lane.retained.batches];
      // The expired batches follow the retained ones in the file.
      batches.sort((a, b) => (a.place < b.place ? -1 : 1));
      const built = replay(this.#Y, lane.snapshot, batches);
      const { doc, snapshot, leftOut, skipped } = built;
      const name = names.get(id)?.name ?? id;
      const title = labelOf(header, id);
      const stored = new StoredText(this.#Y, doc);
      const text = this.readDocument?.(doc, name);
      const hasAll = hasAllEdits(verdict, id, snapshot) && !built.hasGap && !hasOrphans(doc);
      const isDoubtful = lane.hasUnsignedEdit && Boolean(header.authority) && !verdict.hasSignedTerms;
      const notices = present(
        snapshot && snapshotNotice(snapshot, header),
        lane.erased > 0 && `The owner has erased ${count(lane.erased, "record", "records")} of this document.`,
        !hasAll && "The export may lack edits of this document, so its text can be partial.",
        leftOut > 0 &&
          `The text lacks ${count(leftOut, "edit", "edits")} above the limits of a document, or of this process.`,
        skipped > 0 &&
          `Every reader skips ${count(skipped, "edit", "edits")} of this document as malformed or conflicting.`,
        isDoubtful && "The text has edits without a signature. Only the exporter says that members see them.",
        text === undefined &&
          !stored.isPlain &&
          "The structure of this document is unknown. This is its stored content, which its application may order, hide or mark differently.",
      );
      return {
        lane: name,
        ...(title && { title }),
        text: text ?? stored.text,
        data: stored.data,
        editors: [...built.editors].sort(),
        isWhole: hasAll && leftOut === 0 && lane.erased === 0 && !isDoubtful,
        ...(snapshot && {
          snapshot: {
            author: snapshot.author,
            authorship: snapshot.authorship,
            committedAt: isoDate(snapshot.committedAtMs),
          },
        }),
        ...(notices.length > 0 && { notices }),
      };
    });
  }

  #lane(id: string): Lane {
    if (!this.#lanes.has(id))
      this.#lanes.set(id, {
        archived: { batches: [], joiner: new Joiner() },
        retained: { batches: [], joiner: new Joiner() },
        hasEdit: false,
        hasUnsignedEdit: false,
        erased: 0,
      });
    return this.#lanes.get(id) as Lane;
  }

  #inserted(update: Uint8Array): string | null {
    const Y = this.#Y;
    const { verdict, heapBytes } = costOf(update);
    if (verdict !== "within-limits" || !fitsHeap(heapBytes) || !isWellFormed(Y, update)) return null;
    const { structs, ds } = Y.decodeUpdate(update);
    if (structs.length + ds.clients.size === 0) return null;
    const contents = structs.map((it) => it instanceof Y.Item && it.content);
    return readable(contents.map((it) => (it instanceof Y.ContentString ? it.str : "")).join(""));
  }
}

/** Nothing proves that the archived batches after an older snapshot are all there. */
function hasAllEdits({ fault, coverage, shortfalls }: Verdict, lane: string, snapshot: Snapshot | undefined): boolean {
  if (fault || !coverage || shortfalls.some((it) => it !== "start" && it !== "files")) return false;
  const { retained, isFromGenesis } = coverage.preludes.find(({ lanes }) => lanes.includes(lane)) ?? coverage;
  return snapshot && retained ? snapshot.place >= retained.after : isFromGenesis;
}

function snapshotNotice({ author, authorship, key, committedAtMs }: Snapshot, header: Header): string {
  const label = author !== null && labelOf(header, author);
  const nameless = authorship === "owner" ? "the stream's owner" : `the uncertified device ${key}`;
  const signer = author === null ? nameless : `${quotedName(author)}${label ? ` (${quoted(label)})` : ""}`;
  return `Early records have expired. The text up to ${time(committedAtMs)} is from a snapshot, signed by ${signer}.`;
}

/** The rule of `remuda::authors` for the records and snapshots of a document. */
function mayApply(authorship: Authorship, isStrict: boolean): boolean {
  if (authorship === "unsigned" || authorship === "unknown-key") return !isStrict;
  return authorship !== "forged" && authorship !== "removed";
}
