/** The options and results of exports. */
import type { Authorship } from "../../cbqs/author-types.js";
import type { AuditSource } from "../../verify/audit-core.js";
import type { Encoded } from "../../verify/bytes.js";

/** Chooses the entries of an export, and takes its bytes. */
export interface ExportOptions {
  /** Lanes by name or id, or `"all"`. A list and `documents` can have 512 together. A lane with edits or reactions counts twice. */
  lanes?: readonly string[] | "all" | undefined;
  /**
   * Yjs documents by name. Their text is whole, also with `from` or `after`. Only the period's edits are entries.
   * With `"all"`, any number of documents can be named.
   */
  documents?: readonly string[] | undefined;
  /** With `lanes: "all"`: names of lanes, which the auditor then sees in place of their ids. */
  names?: readonly string[] | undefined;
  /** The start of the period, by the provider's clock. Defaults to the start of the stream. */
  from?: Date | undefined;
  /**
   * An earlier export or recording, in place of `from`. The export starts where that file ends.
   * After a recovery or a migration it has the whole copy, so that the auditor can compare the entries.
   */
  after?: AuditSource | undefined;
  /** The export ends before this time. Defaults to the end of the stream. */
  to?: Date | undefined;
  /** Includes the files whose references are in the entries. Defaults to false. */
  files?: boolean | undefined;
  /** Exports a lane or document that was never used as an empty one. Defaults to false, because its name may be misspelt. */
  allowUnused?: boolean | undefined;
  /** Display names by user id, and titles by the id of a document's lane. The auditor shows them as unproven. */
  labels?: Record<string, string> | undefined;
  /** The module `yjs`. With it, `files` also finds the references in the maps of documents. */
  yjs?: object | undefined;
  /** Takes the next bytes of the file. The export waits for a returned promise. */
  write(chunk: Uint8Array<ArrayBuffer>): unknown;
  signal?: AbortSignal | undefined;
}

/** Values that the stream's owner has given you. Never take them from the file. */
export interface ExportTrust {
  providerKey?: Encoded | undefined;
  /** The owner's key that certifies authors. A stream with `authors` is not verified without it. */
  authority?: Encoded | undefined;
  /** The same key for a stream without `authors`. An export that has an erasure is not verified without it. */
  erasureKey?: Encoded | undefined;
  streamId?: Encoded | undefined;
  context?: Encoded | undefined;
  chainId?: bigint | number | string | undefined;
  /** Where you got these values. The report quotes it. */
  source?: string | undefined;
}

/** The trust root of an audit, and the receivers of its contents. */
export interface ExportAuditOptions {
  trust?: ExportTrust | undefined;
  /** The module `yjs`. Without it, the edits of a document are binary entries. */
  yjs?: object | undefined;
  /**
   * Exports or recordings that you have kept, in any order. The exports must form a chain up to this one.
   * The result is `violations` if a file was changed or two differ, and `incomplete` for a cut file or a gap.
   * The report names a `File` by its name.
   */
  earlier?: AuditSource | readonly AuditSource[] | undefined;
  /** Gives the text of a `Y.Doc` as your application shows it, or undefined for a document that it does not know. */
  readDocument?(doc: object, lane: string): string | undefined;
  /** Takes each entry in order. Rely on none until the report says `verified`. The audit waits for a returned promise. */
  onEntry?: ((entry: ExportEntry) => unknown) | undefined;
  /** Takes each attached file that matches its digest. */
  onFile?: ((file: ExportedFile, content: Blob) => unknown) | undefined;
  signal?: AbortSignal | undefined;
}

/** One application record of an export, or one payload of a packed record. */
export interface ExportEntry {
  /** Counts from 1. */
  number: number;
  /** The lane's name if the export proves it, or else its id. An edit or a reaction has the lane of its message. */
  lane: string;
  /** Present if `lane` is the name of a document. A lane can have the same name. */
  isDocument?: true;
  messageId: string;
  /** Null unless `authorship` is `verified`. */
  author: string | null;
  /** The exporter's label for `author`. Nothing proves it. */
  authorLabel?: string;
  authorship: Authorship;
  /** The date that the author has signed, in ISO 8601. */
  signedAt: string | null;
  /** The date that the provider has signed, in ISO 8601. */
  committedAt: string;
  /**
   * An `edit` changes a document. The file has no key for a `sealed` entry. The owner has signed the order for an `erased` one.
   * A `message-edit`, a `reaction` and a `reaction-removed` change their `target`. No reader applies an `ignored-change`.
   */
  kind:
    | "json"
    | "text"
    | "edit"
    | "binary"
    | "sealed"
    | "erased"
    | "message-edit"
    | "reaction"
    | "reaction-removed"
    | "ignored-change";
  /**
   * The content. For an `edit` it is the inserted text, and for binary content it is hexadecimal. An erased entry has none.
   * A `message-edit` has the new data as JSON. The entry of its message keeps the first text.
   */
  text: string;
  /** The message that a change names. `entry` is its number, or null if no earlier entry of this file is that message. */
  target?: { entry: number | null; messageId: string };
  /** With `ignored-change`: it is neither an edit nor a reaction, or its signer may not make it. */
  ignoredFor?: "format" | "author";
  /** The date of the owner's order to erase it, in ISO 8601. */
  erasedAt?: string;
  /** Present if a user has asked for that order. Null if the file lacks the certificate with the name. */
  erasedFor?: string | null;
}

/** A file that an entry refers to. */
export interface ExportedFile {
  /** The digest of the file's manifest. */
  hash: string;
  /** The writer chose it, so do not use it as a path. */
  name: string;
  size: number;
  /** Whether the export has the whole file, and the file matches its digest. */
  isVerified: boolean;
  /** The date of the owner's order to erase it, in ISO 8601. The export is complete without such a file. */
  erasedAt?: string;
}

/** A Yjs document, built from the exported edits. */
export interface ExportedDocument {
  lane: string;
  /** The exporter's label. Nothing proves it. */
  title?: string;
  /** The result of `readDocument`, or else its texts, XML fragments and arrays in their stored order. */
  text: string;
  /** Its maps, as JSON. */
  data: string;
  /** The verified authors of its edits. */
  editors: string[];
  /** False if the text may lack edits, such as those before the period. */
  isWhole: boolean;
  /** Present if its early edits have expired. The text up to `committedAt` is this signer's word. */
  snapshot?: Pick<ExportEntry, "author" | "authorship" | "committedAt">;
  /** Show these sentences with the text. They say where it may differ from the document that its users see. */
  notices?: string[];
}

/** How an earlier file relates to the next export of the chain. */
export interface ExportComparison {
  result: "continues" | "differs" | "incomparable";
  /** The name of the earlier `File`, or else a phrase such as `earlier file 2`. */
  file: string;
  /** The same for the later file. It is the first that differs, or else one that continues the earlier file. */
  comparedWith: string;
  /** The result in words. It names the first entry that differs, or the reason. */
  text: string;
  /** With `continues`: the date through which the earlier file confirms the log, in ISO 8601. */
  through?: string;
  /** With `continues`: the date since which that part is unchanged. It is later if the file was made after its period. */
  since?: string;
  /** With `continues`: some lanes or entries are in only one of the files, and are not confirmed. */
  isPartial?: boolean;
  /** With `differs`: the number of the first entry that differs, if the later file has it. */
  entry?: number;
  /** The same in the earlier export. */
  earlierEntry?: number;
  /** The entries that the owner has erased since, as the earlier export has them, each with its `erasedAt`. */
  erased: ExportEntry[];
}

/** The result of auditing an export. The page, the printed report and the command show these same sentences. */
export interface ExportReport {
  result: "verified" | "unconfirmed" | "incomplete" | "violations";
  headline: string;
  /** Show these sentences with the headline. They limit what it says. */
  notices: string[];
  /** One for each `earlier` file, in their order. */
  comparisons: ExportComparison[];
  /** One sentence for each erasure, and for each entry of an earlier file that was erased since. Show them all. */
  erasures: string[];
  /** Why the result is not `verified`. */
  problems: string[];
  /** The names of the files that are damaged or incomplete, and of those on both sides of a gap or a difference. */
  blamed: string[];
  /** What was checked, when, and with which keys. */
  checked: [label: string, value: string][];
  /** Empty unless the result is `verified`. */
  proven: string[];
  notProven: string[];
  /** The stream and the keys that the file names. Null if its header is unreadable. */
  subject: { streamId: string; providerKey: string; authority?: string; erasureKey?: string } | null;
  /** The ids of the exported lanes, without those of their edits and reactions. */
  lanes: string[] | "all";
  /** The period that the signatures cover. A null `from` is the start of the stream. A null `to` means no signed end. */
  period: { from: string | null; to: string | null };
  /** The exporter's labels for ids. Nothing proves them. */
  labels: Record<string, string>;
  entries: number;
  /** How many of `entries` are erased. */
  erased: number;
  documents: ExportedDocument[];
  /** Empty unless the exporter asked for files. */
  files: ExportedFile[];
}
