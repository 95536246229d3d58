/** Recognises an export, plain or gzipped. */
import { type Abortable, abortable } from "../../common/abort.js";
import { concatenate } from "../../common/concatenate.js";
import { type AuditSource, chunks } from "../../verify/audit-core.js";
import { type Chunks, prepend } from "../../verify/file-decoding.js";
import { isGzip } from "../../verify/file-kind.js";
import { gunzipMembers } from "./gunzip.js";

export const MAGIC = "RMDAEXP1";
/** Enough for the header of gzip, with a file name, and for the start of its data. */
const HEAD_BYTES = 1 << 13;

/** Whether a file starts like an export, plain or gzipped. Use `auditExport` for such a file, and `audit` for a recording. */
export async function isExport(file: Blob, options: Abortable = {}): Promise<boolean> {
  const plain = plainChunks(file.slice(0, HEAD_BYTES), undefined);
  const start = await abortable(options, () => readAtLeast(plain, MAGIC.length).finally(() => plain.return()));
  return String.fromCharCode(...start.subarray(0, MAGIC.length)) === MAGIC;
}

/** The bytes of an export without gzip. Damaged gzip data ends early, so the audit finds the export cut or changed. */
export async function* plainChunks(source: AuditSource, signal: AbortSignal | undefined): Chunks {
  const rest = chunks(source, signal);
  try {
    const head = await readAtLeast(rest, MAGIC.length);
    const whole = prepend(head, rest);
    // The audit holds one frame at a time, so the size needs no limit.
    yield* isGzip(head) ? gunzipMembers(whole) : whole;
  } finally {
    await rest.return();
  }
}

/** Gives fewer bytes only if the source has ended. */
async function readAtLeast(source: Chunks, length: number): Promise<Uint8Array> {
  let head: Uint8Array = new Uint8Array();
  while (head.length < length) {
    const next = await source.next();
    if (next.done) break;
    head = concatenate([head, next.value]);
  }
  return head;
}
