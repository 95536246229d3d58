/** Audits an export. Rust judges the records and their authors, and this module reads their contents. */
import { bytesToHex } from "../../common/hex.js";
import type { FileReference } from "../../files/format.js";
import { type AuditSource, breather, chunks } from "../../verify/audit-core.js";
import { invalid } from "../../verify/bytes.js";
import { appearsToBe } from "../../verify/file-kind.js";
import type { InspectModule, WasmExportReader } from "../inspect-glue.js";
import { Attachments } from "./attachments.js";
import { type Content, contentOf } from "./content.js";
import { Documents } from "./documents.js";
import { areLabels, type Header, kindOfName, labelOf, MAX_LANES } from "./format.js";
import { isoDate, quoted, reportOf, type Summary, type Tally } from "./report.js";
import { mismatches, type Pins, toPins } from "./trust.js";
import type { ExportAuditOptions, ExportEntry, ExportReport } from "./types.js";

interface EntryEvent extends Pick<ExportEntry, "lane" | "messageId" | "author" | "authorship"> {
  type: "entry";
  isReadable: boolean;
  signedAtMs: number | null;
  committedAtMs: number;
}

type ReaderEvent = { length: number } & (
  | EntryEvent
  | { type: "header"; header: Header }
  | { type: "fault"; code: string }
  | { type: "manifest" }
  | { type: "chunk" }
);

export async function auditExport(
  wasm: InspectModule,
  source: AuditSource,
  options: ExportAuditOptions,
): Promise<ExportReport> {
  const [audit, breathe] = [new ExportAudit(wasm, options), breather()];
  try {
    for await (const chunk of chunks(source, options.signal)) {
      await audit.push(chunk);
      if (audit.fault === "format") throw invalid(`the file is not an export; it appears to be ${appearsToBe(chunk)}`);
      if (audit.fault) break;
      await breathe();
      options.signal?.throwIfAborted();
    }
    return audit.report();
  } finally {
    audit.free();
  }
}

export class ExportAudit {
  /** The code of the check that has ended the audit. */
  fault: string | null = null;
  readonly #pins: Pins;
  readonly #documents: Documents | undefined;
  readonly #attachments: Attachments;
  readonly #reader: WasmExportReader;
  readonly #tally: Tally = { entries: 0, sealed: 0, authorships: {}, authors: new Set() };
  readonly #laneNames = new Map<string, string>();
  #header: Header | null = null;
  #references: FileReference[] | undefined;

  constructor(
    wasm: InspectModule,
    private readonly options: ExportAuditOptions,
  ) {
    this.#pins = toPins(options.trust);
    this.#documents = options.yjs && new Documents(options.yjs);
    this.#attachments = new Attachments(options.onFile);
    this.#reader = new wasm.ExportReader();
  }

  get hasEnd(): boolean {
    return typeof this.#summary().coverage?.toMs === "number";
  }

  async push(bytes: Uint8Array): Promise<void> {
    const events: ReaderEvent[] = JSON.parse(this.#reader.push(bytes));
    let contents = this.#reader.contents();
    for (const event of events) {
      this.fault ??= await this.#take(event, contents.subarray(0, event.length));
      contents = contents.subarray(event.length);
    }
  }

  digest(): Uint8Array {
    return this.#reader.digest();
  }

  /** The files that the export must have. Call it after the last entry. */
  references(): FileReference[] {
    if (!this.#references && this.#header?.hasFiles)
      for (const { data } of this.#documents?.list(false) ?? []) this.#attachments.find(JSON.parse(data));
    this.#references ??= this.#attachments.references;
    return this.#references;
  }

  report(): ExportReport {
    const summary = this.#summary();
    const hasAllEdits = !this.fault && this.hasEnd && this.#tally.sealed === 0 && !!summary.coverage?.isFromGenesis;
    this.references();
    return reportOf({
      ...summary,
      ...this.#tally,
      header: this.#header,
      laneNames: this.#laneNames,
      pins: this.#pins,
      fault: this.fault,
      sha256: bytesToHex(this.digest()),
      documents: this.#documents?.list(hasAllEdits, this.#header?.labels) ?? [],
      files: this.#attachments.files,
    });
  }

  free(): void {
    this.#reader.free();
  }

  #summary(): Summary {
    return JSON.parse(this.#reader.summary());
  }

  /** Returns the code of a fault. */
  async #take(event: ReaderEvent, content: Uint8Array): Promise<string | null> {
    switch (event.type) {
      case "fault":
        return event.code;
      case "header":
        return this.#begin(event.header);
      case "entry":
        await this.#entry(event, content);
        return null;
      case "manifest":
        this.references();
        await this.#attachments.manifest(content);
        return null;
      case "chunk":
        return (await this.#attachments.chunk(content)) ? null : "attachment";
    }
  }

  async #begin(header: Header): Promise<string | null> {
    const names = Object.entries(header.names ?? {});
    const hasNames = header.names && areLabels(header.names) && areLabels(header.labels);
    if (!hasNames || names.length > MAX_LANES || typeof header.hasFiles !== "boolean") return "malformed";
    for (const [lane, name] of names) {
      const kind = await kindOfName(header.streamId, lane, name);
      if (!kind) return "lane-name";
      this.#laneNames.set(lane, `${kind === "document" ? "document " : ""}${quoted(name)}`);
    }
    this.#header = header;
    return mismatches(header, this.#pins).length > 0 ? "trust" : null;
  }

  async #entry(event: EntryEvent, payload: Uint8Array): Promise<void> {
    const [{ names, isStrict, hasFiles }, tally] = [this.#header as Header, this.#tally];
    const { messageId, author, authorship, signedAtMs, committedAtMs } = event;
    const entry = { number: ++tally.entries, lane: names[event.lane] ?? event.lane, messageId, author, authorship };
    let content: Content = { kind: "sealed", text: "" };
    if (event.isReadable) {
      const inserted = this.#documents?.take(event.lane, entry, payload, isStrict === true);
      content = typeof inserted === "string" ? { kind: "edit", text: inserted } : contentOf(payload);
      tally.authorships[authorship] = (tally.authorships[authorship] ?? 0) + 1;
    } else tally.sealed += 1;
    if (author !== null) tally.authors.add(author);
    if (hasFiles) this.#attachments.find(content.json);
    const dates = { signedAt: signedAtMs === null ? null : isoDate(signedAtMs), committedAt: isoDate(committedAtMs) };
    const authorLabel = author !== null && labelOf(this.#header as Header, author);
    await this.options.onEntry?.({
      ...entry,
      ...(authorLabel && { authorLabel }),
      ...dates,
      kind: content.kind,
      text: content.text,
    });
  }
}
