/** The JSON that `crate/wasm/inspect/src/export` answers with. */
import type { PlaceKey } from "../../common/place.js";
import type { WasmExportReader } from "../inspect-glue.js";
import type { Header } from "./format.js";
import type { PIN_NAMES } from "./trust.js";
import type { ExportEntry, ExportReport } from "./types.js";

export type Signer = Pick<ExportEntry, "author" | "authorship">;

interface Placed {
  lane: string;
  /** The end of the batch. */
  place: PlaceKey;
  committedAtMs: number;
}

/** An `archived` record is from before the file's start. It belongs to its document, and is no entry. */
export interface RecordEvent extends Placed {
  type: "entry" | "archived";
  messageId: string;
  /** The date of the stream's batch before this one, or zero if the file lacks it. */
  followsMs: number;
  isReadable: boolean;
  /** Present if the record is erased. */
  erasedAtMs?: number;
  /** As that of an {@link Erasure}. */
  askedBy?: string | null;
  signedAtMs: number | null;
  signer: Signer;
  /** The verdict by the rules of documents. */
  editor: Signer;
}

export interface SnapshotEvent extends Placed {
  type: "snapshot";
  /** The device that signed the manifest. */
  key: string;
}

export type ReaderEvent =
  | RecordEvent
  | SnapshotEvent
  | { type: "header"; header: Header; isStrict: boolean }
  | { type: "fault"; code: string }
  | { type: "manifest" }
  | { type: "chunk" };

/** Pairs the events of one push with their contents. */
export function* eventsOf(reader: WasmExportReader, json: string): Generator<[ReaderEvent, Uint8Array]> {
  let contents = reader.contents();
  for (const event of JSON.parse(json) as (ReaderEvent & { length: number })[]) {
    yield [event, contents.subarray(0, event.length)];
    contents = contents.subarray(event.length);
  }
}

export type Shortfall =
  | "cut"
  | "start"
  | "end"
  | "future-end"
  | "before-copy"
  | "expired-before-copy"
  | "lost"
  | "before-stream"
  | "sealed"
  | "uncertified"
  | "unsigned-terms"
  | "changes"
  | "files";

export interface Retained {
  after: PlaceKey;
  through: PlaceKey;
}

/** Where the edits of some documents begin. */
export interface Origin {
  isFromGenesis: boolean;
  /** The batches in the file, if earlier ones that it should have had have expired. */
  retained: Retained | null;
}

/** The erasures of one lane under one date, for one asker. */
export interface Erasure {
  atMs: number;
  lane: string;
  /** Counts of records in the file, of records from before its start, and of files. */
  entries: number;
  earlier: number;
  files: number;
  isWholeLane: boolean;
  /** Present if a user has asked for it. Null if the file lacks that certificate. */
  askedBy?: string | null;
}

export interface Verdict {
  result: ExportReport["result"];
  /** The result without the earlier files. */
  ownResult: ExportReport["result"];
  fault: string | null;
  shortfalls: Shortfall[];
  unconfirmed: (keyof typeof PIN_NAMES)[];
  mismatches: (keyof typeof PIN_NAMES)[];
  /** Counts of records. */
  sealed: number;
  uncertified: number;
  erasures: Erasure[];
  hasSignedTerms: boolean;
  /** The owner has signed a record for a user. */
  hasCopies: boolean;
  seal: { user: string | null } | null;
  coverage: Coverage | null;
  /** Null unless a chain of exports lacks the first records of a lane. */
  chainStart: ChainStart | null;
}

export interface ChainStart {
  /** The chain has every lane from this date on. It is zero if no file has that date. */
  atMs: number;
  /** The chain has another lane from its start. */
  isPartial: boolean;
}

export interface Coverage extends Origin {
  /** The date of a signed start that lies inside the period. */
  lateStartMs: number | null;
  /** Null without a signed end. */
  toMs: number | null;
  isEndClaimed: boolean;
  isEndDated: boolean;
  hasClockStep: boolean;
  /** The listed lanes without an entry in the file: those that never had one, those that had, and the rest. */
  unusedLanes: string[];
  quietLanes: string[];
  unknownLanes: string[];
  /** The listed lanes whose edits and reactions the file lacks, and those of which it shows nothing. */
  lanesLackingChanges: string[];
  lanesWithUnknownChanges: string[];
  /** The documents whose edits from before the period are in the file. */
  preludes: (Origin & { lanes: string[] })[];
}

export type Obstacle =
  | "damaged"
  | "unended"
  | "untrusted"
  | "other-stream"
  | "other-signer"
  | "recorded-original"
  | "nothing-shared"
  | "quiet"
  | "no-originals"
  | "gap"
  | "expired-gap"
  | "unjoined"
  | "ends-earlier"
  | "partial-copy"
  | "expired-original"
  | "unreadable"
  | "split";

/** `earlier` and `later` are the indexes of records in the two files. */
export interface Difference {
  result: "differs";
  earlier: number | null;
  later: number | null;
  atMs: number | null;
  fork: string | null;
  /** A file is damaged, so the entries were not compared. */
  hasDamage: boolean;
}

/** Files are numbered from the audited export, which is zero. */
export interface CopyPair {
  earlier: number;
  later: number;
  erasures: Erasure[];
}

/** How an earlier file relates to the file with the number `later`. */
export interface Link {
  later: number;
  outcome: Outcome;
  /** Of the earlier file: `cut`, `unreadable`, or the code of a failed check. */
  damage: string | null;
  /** The earlier file is intact, but has no signed end. */
  isUnended: boolean;
  /** The outcome is a problem of these two files. It does not follow from the problem of another. */
  isBlamed: boolean;
  /** The records of the earlier file that were erased since. */
  erased: [index: number, atMs: number][];
}

export type Outcome =
  | { result: "continues"; sinceMs: number; madeMs: number | null; isPartial: boolean; late: number }
  | Difference
  | { result: "incomparable"; obstacle: Obstacle };
