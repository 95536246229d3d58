/** Audits an export. Rust judges the file, and this module reads its contents. */
import { decompress } from "../../cbqs/store/compression.js";
import { isCompanion } from "../../common/companion.js";
import { bytesToHex } from "../../common/hex.js";
import type { FileReference } from "../../files/format.js";
import { type AuditSource, breather } from "../../verify/audit-core.js";
import { invalid } from "../../verify/bytes.js";
import { appearsToBe } from "../../verify/file-kind.js";
import type { InspectModule, WasmExportReader } from "../inspect-glue.js";
import { Attachments, isAbsent } from "./attachments.js";
import { Catalog } from "./catalog.js";
import { type ChainFile, type ChainLink, compareChain, type ReadEntries } from "./chain.js";
import { ChangeReader, CompanionLanes } from "./changes.js";
import { type Content, contentsOf } from "./content.js";
import { Documents } from "./documents.js";
import {
  eventsOf,
  type ReaderEvent,
  type RecordEvent,
  type Signer,
  type SnapshotEvent,
  type Verdict,
} from "./events.js";
import { fileName } from "./file-names.js";
import type { Tally } from "./findings.js";
import { areLabels, type Header, labelOf } from "./format.js";
import { type LaneNames, namesOf } from "./lane-names.js";
import { plainChunks } from "./magic.js";
import { reportOf } from "./report.js";
import { type Pins, toPins } from "./trust.js";
import type { ExportAuditOptions, ExportedDocument, ExportedFile, ExportReport } from "./types.js";
import { isoDate } from "./words.js";

export async function auditExport(
  wasm: InspectModule,
  source: AuditSource,
  options: ExportAuditOptions,
): Promise<ExportReport> {
  const [audit, breathe] = [new ExportAudit(wasm, options, source), breather()];
  try {
    for await (const chunk of plainChunks(source, options.signal)) {
      await audit.push(chunk);
      if (audit.fault === "format") throw invalid(`the file is not an export; it appears to be ${appearsToBe(chunk)}`);
      await breathe();
      options.signal?.throwIfAborted();
    }
    return audit.report(await audit.compare());
  } finally {
    audit.free();
  }
}

export class ExportAudit {
  /** The code of the first check that has failed. Later bytes only show whether the file is as it was sealed. */
  fault: string | null = null;
  /** The lanes that have an entry. */
  readonly usedLanes = new Set<string>();
  readonly #pins: Pins;
  readonly #file: ChainFile;
  readonly #earlier: AuditSource[];
  readonly #documents: Documents | undefined;
  readonly #attachments: Attachments;
  readonly #reader: WasmExportReader;
  readonly #tally: Tally = { entries: 0, edits: 0, authorships: {}, authors: new Set() };
  #names: LaneNames = new Map();
  #header: Header | null = null;
  #references: FileReference[] | undefined;
  #changes: ChangeReader | undefined;
  #companions: CompanionLanes | undefined;

  constructor(
    private readonly wasm: InspectModule,
    private readonly options: ExportAuditOptions,
    source?: AuditSource,
  ) {
    this.#file = { ...fileName(source, "this export"), isExport: true, catalog: undefined };
    this.#pins = toPins(options.trust);
    this.#earlier = [options.earlier ?? []].flat();
    this.#documents = options.yjs && new Documents(options.yjs, options.readDocument);
    this.#attachments = new Attachments(options.onFile);
    this.#reader = new wasm.ExportReader(
      JSON.stringify({ ...this.#pins, source: undefined }),
      this.#earlier.length > 0,
    );
  }

  async push(bytes: Uint8Array): Promise<void> {
    for (const [event, content] of eventsOf(this.#reader, this.#reader.push(bytes)))
      if (!this.fault) await this.#take(event, content);
  }

  /** The names that the header proves. */
  get names(): LaneNames {
    return this.#names;
  }

  digest(): Uint8Array {
    return this.#reader.digest();
  }

  verdict(): Verdict {
    return JSON.parse(this.#reader.verdict(this.files().some(isAbsent)));
  }

  files(): ExportedFile[] {
    return this.#attachments.files.map((file) => {
      const atMs = this.#reader.fileErasedAt(file.hash);
      return atMs === undefined ? file : { ...file, erasedAt: isoDate(Number(atMs)) };
    });
  }

  /** The files that the export must have. Call it after the last record. */
  references(): FileReference[] {
    if (!this.#references && this.#header?.hasFiles)
      for (const { data } of this.#listDocuments()) this.#attachments.find(JSON.parse(data));
    this.#references ??= this.#attachments.references;
    return this.#references;
  }

  /** Call it once, after the last byte. */
  async compare(): Promise<ChainLink[]> {
    if (this.#earlier.length === 0) return [];
    const { yjs, signal } = this.options;
    const readEntries: ReadEntries = (file, onEntry) => auditExport(this.wasm, file, { yjs, signal, onEntry });
    return compareChain(this.wasm, this.#reader, this.#file, { sources: this.#earlier, readEntries, signal });
  }

  report(links: ChainLink[] = []): ExportReport {
    this.references();
    return reportOf({
      ...this.verdict(),
      ...this.#tally,
      header: this.#header,
      names: this.#names,
      companions: this.#companions,
      pins: this.#pins,
      sha256: bytesToHex(this.digest()),
      file: this.#file,
      links,
      documents: this.#listDocuments(),
      files: this.files(),
    });
  }

  free(): void {
    this.#reader.free();
  }

  #listDocuments(): ExportedDocument[] {
    return (this.#header && this.#documents?.list(this.#header, this.#names, this.verdict())) ?? [];
  }

  #refuse(code: Parameters<WasmExportReader["refuse"]>[0]): void {
    this.#reader.refuse(code);
    this.fault = code;
  }

  async #take(event: ReaderEvent, content: Uint8Array): Promise<void> {
    switch (event.type) {
      case "fault":
        this.fault = event.code;
        return;
      case "header":
        return this.#begin(event.header, event.isStrict);
      case "entry":
        if (!this.usedLanes.has(event.lane)) this.#companions?.add(event.lane);
        this.usedLanes.add(event.lane);
        return this.#record(event, content);
      case "archived":
        this.#documents?.take(event, content);
        return;
      case "snapshot":
        return this.#snapshot(event, content);
      case "manifest":
        this.references();
        return this.#attachments.manifest(content);
      case "chunk":
        if (!(await this.#attachments.chunk(content))) this.#refuse("attachment");
    }
  }

  async #begin(header: Header, isStrict: boolean): Promise<void> {
    if (!areLabels(header.labels) || typeof header.hasFiles !== "boolean") return this.#refuse("malformed");
    const names = await namesOf(header);
    if (typeof names === "string") return this.#refuse(names);
    this.#header = header;
    this.#names = names;
    this.#changes = new ChangeReader(header);
    this.#companions = new CompanionLanes(header, names.keys());
    if (this.#documents) this.#documents.isStrict = isStrict;
    if (this.#earlier.length > 0) this.#file.catalog = new Catalog(header, names);
  }

  async #snapshot(event: SnapshotEvent, compressed: Uint8Array): Promise<void> {
    const [inflated] = await Promise.allSettled([decompress(compressed)]);
    if (inflated.status === "rejected") return this.#refuse("malformed");
    const signer: Signer = JSON.parse(this.#reader.judgeSnapshot(event.lane, inflated.value));
    this.#documents?.snapshot({ ...event, ...signer, content: this.#reader.contents() });
  }

  #contents(event: RecordEvent, payload: Uint8Array): Content[] {
    const isChange = isCompanion(event.lane);
    const inserted = isChange ? null : this.#documents?.take(event, payload);
    if (event.erasedAtMs !== undefined) return [{ kind: "erased", text: "" }];
    if (!event.isReadable) return [{ kind: "sealed", text: "" }];
    if (isChange) return [(this.#changes as ChangeReader).read(event, payload)];
    return typeof inserted === "string" ? [{ kind: "edit", text: inserted }] : contentsOf(payload);
  }

  async #record(event: RecordEvent, payload: Uint8Array): Promise<void> {
    const header = this.#header as Header;
    const tally = this.#tally;
    const { author, authorship } = event.signer;
    const contents = this.#contents(event, payload);
    if (!isCompanion(event.lane)) this.#changes?.note(event, contents, tally.entries + 1);
    this.#file.catalog?.add(event, contents);
    tally.authorships[authorship] = (tally.authorships[authorship] ?? 0) + contents.length;
    if (author !== null) tally.authors.add(author);
    const lane = (this.#companions as CompanionLanes).laneOf(event.lane);
    const named = this.#names.get(lane);
    const authorLabel = author !== null && labelOf(header, author);
    const record = {
      lane: named?.name ?? lane,
      ...(named?.isDocument && { isDocument: true as const }),
      messageId: event.messageId,
      author,
      authorship,
      ...(authorLabel && { authorLabel }),
      signedAt: event.signedAtMs === null ? null : isoDate(event.signedAtMs),
      committedAt: isoDate(event.committedAtMs),
      ...(event.erasedAtMs !== undefined && { erasedAt: isoDate(event.erasedAtMs) }),
      ...(event.askedBy !== undefined && { erasedFor: event.askedBy }),
    };
    for (const { json, ...content } of contents) {
      tally.entries += 1;
      if (content.kind === "message-edit") tally.edits += 1;
      if (header.hasFiles) this.#attachments.find(json);
      await this.options.onEntry?.({ number: tally.entries, ...record, ...content });
    }
  }
}
