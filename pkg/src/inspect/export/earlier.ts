/** Reads an earlier export or recording, for a comparison or for an export that continues it. */
import { type AuditSource, breather, chunks } from "../../verify/audit-core.js";
import { invalid } from "../../verify/bytes.js";
import { DecodedFile } from "../../verify/file-decoding.js";
import type { InspectModule, WasmExportWriter } from "../inspect-glue.js";
import { obstacleText } from "./comparison.js";
import type { Obstacle } from "./events.js";
import { fileName } from "./file-names.js";
import type { Header } from "./format.js";
import { isExport, plainChunks } from "./magic.js";
import { time } from "./words.js";

export interface EarlierFile {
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
export async function openEarlier(source: AuditSource, signal: AbortSignal | undefined): Promise<EarlierFile> {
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

/** Makes `writer` start where an earlier file ends. Returns the start of the period. */
export async function resume(
  wasm: InspectModule,
  writer: WasmExportWriter,
  header: Header,
  source: AuditSource,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const file = await openEarlier(source, signal);
  const resumption = new wasm.Resumption(JSON.stringify(header), file.isExport);
  try {
    await file.read((chunk) => resumption.push(chunk));
    const fromMs = Number(writer.resume(resumption) ?? 0);
    if (fromMs >= (header.toMs ?? Infinity))
      throw invalid(`\`to\` must be after ${time(fromMs)}, where \`after\` ends`);
    return fromMs || undefined;
  } catch (thrown) {
    if (typeof thrown !== "string") throw thrown;
    const names = [fileName(source, "the earlier file"), fileName(undefined, "this export")] as const;
    throw invalid(
      `\`after\` must be an export or a recording of this log. ${obstacleText(thrown as Obstacle, ...names)}`,
    );
  } finally {
    resumption.free();
  }
}
