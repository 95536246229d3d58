/** Makes, audits and edits exports. */
import { createHash } from "node:crypto";
import type { Remuda } from "remuda";
import type { ExportAuditOptions, ExportEntry, ExportOptions, ExportReport } from "remuda/inspect";
import type { Imports } from "./scripts.js";

export type Frame = [tag: number, body: Buffer];
export const [HEADER, CLAIM, START, RECORD, CHECKPOINT, TRANSITION, END, MANIFEST, CHUNK, CERTIFICATE, SEAL] = [
  1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11,
];
export const SNAPSHOT = 12;
export const ORDER = 14;
export const PRELUDE = 15;

export type Audited = ExportReport & { list: ExportEntry[]; texts: string[] };

export async function audited(
  { inspect }: Pick<Imports, "inspect">,
  file: Uint8Array,
  options: ExportAuditOptions,
): Promise<Audited> {
  const list: ExportEntry[] = [];
  const report = await inspect.auditExport(file, { ...options, onEntry: (entry) => list.push(entry) });
  return { ...report, list, texts: list.map(({ text }) => text) };
}

/** Exports, and audits the file against the keys that the exporter got from the owner. */
export async function exported(
  imports: Imports,
  remuda: Remuda,
  options: Omit<ExportOptions, "write">,
): Promise<Audited & { file: Buffer }> {
  const parts: Uint8Array[] = [];
  const { subject } = await imports.inspect.exportEntries(remuda, { ...options, write: (part) => parts.push(part) });
  const file = Buffer.concat(parts);
  return { ...(await audited(imports, file, { trust: subject, yjs: options.yjs })), file };
}

export function framesOf(file: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = 8; at < file.length; at += 5 + file.readUInt32BE(at + 1))
    frames.push([file[at], Buffer.from(file.subarray(at + 5, at + 5 + file.readUInt32BE(at + 1)))]);
  return frames;
}

/** Joins frames, and corrects the digest in the seal as anybody can. */
export function resealed(frames: Frame[]): Buffer {
  const parts = [Buffer.from("RMDAEXP1")];
  for (const [tag, given] of frames) {
    const [head, body] = [Buffer.of(tag, 0, 0, 0, 0), Buffer.from(given)];
    head.writeUInt32BE(body.length, 1);
    if (tag === SEAL) createHash("sha256").update(Buffer.concat(parts)).digest().copy(body);
    parts.push(head, body);
  }
  return Buffer.concat(parts);
}

export function withHeader([[, header], ...rest]: Frame[], change: object): Frame[] {
  return [[HEADER, Buffer.from(JSON.stringify({ ...JSON.parse(String(header)), ...change }))], ...rest];
}
