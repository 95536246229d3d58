/** Passes an earlier export or recording to Rust, for a comparison or for an export that continues it. */
import { type AuditSource, breather, chunks } from "../../verify/audit-core.js";
import { invalid } from "../../verify/bytes.js";
import { DecodedFile } from "../../verify/file-decoding.js";
import type { InspectModule, WasmExportReader, WasmExportWriter } from "../inspect-glue.js";
import { Catalog } from "./catalog.js";
import { comparisonOf, OBSTACLES } from "./comparison.js";
import { contentsOf } from "./content.js";
import { type Conclusion, eventsOf, type Obstacle, type Verdict } from "./events.js";
import type { Header } from "./format.js";
import { namesOf } from "./lane-names.js";
import { isExport, plainChunks } from "./magic.js";
import type { ExportComparison, ExportEntry } from "./types.js";
import { isoDate, time } from "./words.js";

interface EarlierFile {
  blob: Blob;
  isExport: boolean;
  read(take: (chunk: Uint8Array) => unknown): Promise<void>;
}

async function toBlob(source: AuditSource, signal: AbortSignal | undefined): Promise<Blob> {
  if (source instanceof Blob) return source;
  const parts: Blob[] = [];
  for await (const chunk of chunks(source, signal)) parts.push(new Blob([chunk as Uint8Array<ArrayBuffer>]));
  return new Blob(parts);
}

/** An export may be gzip. A recording may also be hex or base64. */
async function open(source: AuditSource, signal: AbortSignal | undefined): Promise<EarlierFile> {
  const blob = await toBlob(source, signal);
  const isExported = await isExport(blob);
  return {
    blob,
    isExport: isExported,
    async read(take) {
      const breathe = breather();
      const plain = isExported ? plainChunks(blob, signal) : new DecodedFile(blob, signal ? { signal } : {}).read();
      for await (const chunk of plain) {
        await take(chunk);
        await breathe();
        signal?.throwIfAborted();
      }
    },
  };
}

/** Passes each entry of an export to `onEntry`. */
export type ReadEntries = (file: Blob, onEntry: (entry: ExportEntry) => void) => Promise<unknown>;

/** Call it after `reader` has taken the whole export, whose entries are in `later`. */
export async function compare(
  reader: WasmExportReader,
  later: Catalog,
  source: AuditSource,
  readEntries: ReadEntries,
  signal: AbortSignal | undefined,
): Promise<ExportComparison> {
  const file = await open(source, signal);
  let earlier = undefined as Catalog | undefined;
  reader.beginEarlier(file.isExport);
  await file.read(async (chunk) => {
    for (const [event, content] of eventsOf(reader, reader.pushEarlier(chunk))) {
      if (event.type === "entry") earlier?.add(event, contentsOf(content));
      if (event.type !== "header") continue;
      // The lanes of a file with false names are compared by their ids.
      const names = await namesOf(event.header);
      earlier = new Catalog(event.header, typeof names === "string" ? new Map() : names);
    }
  });
  const { erasures }: Verdict = JSON.parse(reader.verdict(false));
  const erasedLanes = erasures.map(({ lane }) => lane);
  const lanes = (await earlier?.lanesIn(later, erasedLanes)) ?? {};
  const conclusion: Conclusion = JSON.parse(reader.endEarlier(JSON.stringify(lanes)));
  const erased = earlier ? await erasedEntries(file.blob, earlier, conclusion, readEntries) : [];
  return { ...comparisonOf(conclusion.outcome, earlier, later, erased.length), erased };
}

/** A catalog has only excerpts, so the file is read again for the texts. */
async function erasedEntries(
  file: Blob,
  catalog: Catalog,
  { erased }: Conclusion,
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

/** Makes `writer` start where an earlier file ends. Returns the start of the period. */
export async function resume(
  wasm: InspectModule,
  writer: WasmExportWriter,
  header: Header,
  source: AuditSource,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const file = await open(source, signal);
  const resumption = new wasm.Resumption(JSON.stringify(header), file.isExport);
  try {
    await file.read((chunk) => resumption.push(chunk));
    const fromMs = Number(writer.resume(resumption) ?? 0);
    if (fromMs >= (header.toMs ?? Infinity))
      throw invalid(`\`to\` must be after ${time(fromMs)}, where \`after\` ends`);
    return fromMs || undefined;
  } catch (thrown) {
    if (typeof thrown !== "string") throw thrown;
    throw invalid(`\`after\` must be an export or a recording of this log. ${OBSTACLES[thrown as Obstacle]}`);
  } finally {
    resumption.free();
  }
}

/** Refuses the same files as `resume`, for an export that does not start where the earlier file ends. */
export async function checkEarlier(
  wasm: InspectModule,
  header: Header,
  source: AuditSource,
  signal: AbortSignal | undefined,
): Promise<void> {
  const unused = new wasm.ExportWriter(JSON.stringify(header));
  await resume(wasm, unused, header, source, signal).finally(() => unused.free());
}
