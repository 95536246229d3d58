/** Passes the earlier files of an audit to Rust, which joins them into a chain. */
import { isCompanion } from "../../common/companion.js";
import type { AuditSource } from "../../verify/audit-core.js";
import type { InspectModule, WasmExportReader } from "../inspect-glue.js";
import { Catalog } from "./catalog.js";
import { comparisonOf } from "./comparison.js";
import { contentOf, contentsOf } from "./content.js";
import { type EarlierFile, openEarlier } from "./earlier.js";
import { type CopyPair, eventsOf, type Link } from "./events.js";
import { type FileName, fileName } from "./file-names.js";
import { namesOf } from "./lane-names.js";
import { chainOrder } from "./order.js";
import type { ExportComparison, ExportEntry } from "./types.js";
import { isoDate } from "./words.js";

export interface ChainFile extends FileName {
  isExport: boolean;
  /** Undefined for a recording, and for an export without a readable header. */
  catalog: Catalog | undefined;
}

/** An earlier file, and how it relates to the later ones. */
export interface ChainLink extends Pick<Link, "damage" | "isUnended" | "isBlamed" | "outcome"> {
  file: ChainFile;
  later: ChainFile;
  /** The place of the file among those that the caller gave. */
  index: number;
  comparison: ExportComparison;
}

/** Passes each entry of an export to `onEntry`. */
export type ReadEntries = (file: Blob, onEntry: (entry: ExportEntry) => void) => Promise<unknown>;

export interface ChainOptions {
  sources: AuditSource[];
  readEntries: ReadEntries;
  signal: AbortSignal | undefined;
}

type Opened = EarlierFile & FileName & { index: number };

/** Call it after `reader` has taken the whole `audited` export. Returns the links from the first to the last. */
export async function compareChain(
  wasm: InspectModule,
  reader: WasmExportReader,
  audited: ChainFile,
  { sources, readEntries, signal }: ChainOptions,
): Promise<ChainLink[]> {
  const earlier = await openLatestFirst(wasm, sources, signal);
  const files = [audited];
  for (const file of earlier) {
    const { name, shown, isExport } = file;
    files.push({ name, shown, isExport, catalog: await read(reader, file) });
  }
  await mapCopiedLanes(reader, files);

  const links: ChainLink[] = [];
  for (const [at, link] of (JSON.parse(reader.compare()) as Link[]).entries()) {
    const { blob, index } = earlier[at] as Opened;
    const file = files[at + 1] as ChainFile;
    const later = files[link.later] as ChainFile;
    const erased = file.catalog ? await erasedEntries(blob, file.catalog, link, readEntries) : [];
    const comparison = { ...comparisonOf(link, file, later, erased.length), erased };
    links.unshift({ ...link, file, later, index, comparison });
  }
  return links;
}

/** Rust takes the exports from the latest to the first, and then the other files. */
async function openLatestFirst(
  wasm: InspectModule,
  sources: AuditSource[],
  signal: AbortSignal | undefined,
): Promise<Opened[]> {
  const opened: Opened[] = [];
  for (const [index, source] of sources.entries()) {
    const name = fileName(source, sources.length > 1 ? `earlier file ${index + 1}` : "the earlier file");
    opened.push({ ...(await openEarlier(source, signal)), ...name, index });
  }
  const exports = opened.filter(({ isExport }) => isExport);
  const blobs = exports.map(({ blob }) => blob);
  const order = await chainOrder(wasm, blobs, signal);
  return [...order.reverse().map((at) => exports[at] as Opened), ...opened.filter(({ isExport }) => !isExport)];
}

async function read(reader: WasmExportReader, file: EarlierFile): Promise<Catalog | undefined> {
  let catalog = undefined as Catalog | undefined;
  reader.beginEarlier(file.isExport);
  await file.read(async (chunk) => {
    for (const [event, content] of eventsOf(reader, reader.pushEarlier(chunk))) {
      // Readers do not unpack a change.
      if (event.type === "entry")
        catalog?.add(event, isCompanion(event.lane) ? [contentOf(content)] : contentsOf(content));
      if (event.type !== "header") continue;
      // The lanes of a file with false names are compared by their ids.
      const names = await namesOf(event.header);
      catalog = new Catalog(event.header, typeof names === "string" ? new Map() : names);
    }
  });
  reader.pushEarlier(undefined);
  return catalog;
}

async function mapCopiedLanes(reader: WasmExportReader, files: ChainFile[]): Promise<void> {
  for (const { earlier, later, erasures } of JSON.parse(reader.copies()) as CopyPair[]) {
    const original = files[earlier]?.catalog;
    const copy = files[later]?.catalog;
    const erasedLanes = erasures.map(({ lane }) => lane);
    if (original && copy) reader.mapLanes(earlier, later, JSON.stringify(await original.lanesIn(copy, erasedLanes)));
  }
}

/** A catalog has only excerpts, so the file is read again for the texts. */
async function erasedEntries(
  file: Blob,
  catalog: Catalog,
  { erased }: Link,
  readEntries: ReadEntries,
): Promise<ExportEntry[]> {
  const dates = new Map<number, string>();
  for (const [index, atMs] of erased) for (const number of catalog.numbersOf(index)) dates.set(number, isoDate(atMs));
  const entries: ExportEntry[] = [];
  if (dates.size === 0) return entries;
  await readEntries(file, (entry) => {
    const erasedAt = dates.get(entry.number);
    if (erasedAt) entries.push({ ...entry, erasedAt });
  });
  return entries;
}
