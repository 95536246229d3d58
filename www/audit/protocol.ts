/** What the page and its worker say to each other. */
import type { AuditAssessment, AuditReport, JointReport, SplitView, TrustRoot } from "remuda/verify";
import type { Description, ExportEntry, ExportReport, ExportTrust, ItemRow, Outline } from "remuda/inspect";
import type { WikiPage } from "./wiki-page.js";

/** `lastEdit` is the number of the last entry that edits this one. */
export type ShownEntry = ExportEntry & { lastEdit?: number };

/** Which rules a file is judged by. */
export type Family = "audit" | "feed" | "broadcast";

/** A report, and what the file is of. */
export interface Judged {
  family: Family;
  report: AuditReport & AuditAssessment;
  /** Whom a file of evidence is about, by its own words. */
  about: [name: string, value: string][];
}

/** An item, and its bytes: all of a short one, the start of a long one. */
export interface ShownItem {
  row: ItemRow;
  bytes: Uint8Array;
  described: Description | null;
  /** All its bytes, if it is a receipt or a proof that can be checked by itself. */
  signed: Uint8Array | null;
}

export interface Progress {
  bytes: number;
  totalBytes: number;
  items: number;
  declaredItems: number | null;
}

export interface Calls {
  judge: { in: { files: Blob[]; trust: TrustRoot }; out: { joint: JointReport; judged: Judged[]; elapsedMs: number } };
  /** Also chooses the file that `items` and `item` read. */
  outline: { in: { index: number }; out: Outline };
  items: { in: { first: number; count: number }; out: ItemRow[] };
  item: { in: { item: number }; out: ShownItem | null };
  evidence: { in: { fork: SplitView }; out: Blob };
  /** The index of the export that ends last. */
  latest: { in: { files: Blob[] }; out: number };
  /** `contents` has the attached files by their digests, and `names` all users and lanes. */
  export: {
    in: { file: File; earlier: File[]; trust: ExportTrust };
    out: { report: ExportReport; contents: Map<string, Blob>; pages: Map<string, WikiPage>; names: Set<string> };
  };
  entries: { in: { query: string; first: number; count: number }; out: { total: number; entries: ShownEntry[] } };
  csv: { in: null; out: Blob };
}

export type Name = keyof Calls;

export type Request = { [N in Name]: { id: number; name: N; given: Calls[N]["in"] } }[Name];

export type Answer =
  | { id: number; kind: "answer"; answer: unknown }
  | { id: number; kind: "progress"; progress: Progress }
  | { id: number; kind: "failure"; code: string; message: string };
