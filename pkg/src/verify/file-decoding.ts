/** Unwraps gzip, hex and base64 while a file streams. Everything before a damaged spot is still delivered. */

import { concatenate } from "../common/concatenate.js";
import { type AuditSource, chunks } from "./audit-core.js";
import { EMPTY, invalid } from "./bytes.js";
import { appearsToBe, type FileFormat, formatOf, HEAD_BYTES, isGzip, textDecoder } from "./file-kind.js";
import { ALPHABETS, decodeText, gunzip, PREAMBLE } from "./file-wrappers.js";

export type Chunks = AsyncGenerator<Uint8Array, void, void>;
/** A wrapper that is removed before a file is read. `bom` is a byte order mark. */
export type FileEncoding = "gzip" | "hex" | "base64" | "bom";

/** Cancels or limits the decoding of a gzip, hex or base64 file. */
export interface DecodeOptions {
  signal?: AbortSignal;
  /** Decompression stops after this many bytes. Default 1 GiB. */
  maxDecompressedBytes?: number;
}

/** The detected format of a file, and the encodings around it. */
export interface FileDescription {
  format: FileFormat;
  /** The wrappers that were removed, outermost first. */
  encodings: FileEncoding[];
  /** Why the file is not an audit file, or why its wrapper could not be read to the end. */
  problem: string | null;
}

const MAX_WRAPPERS = 3;

/** A file being read. Its description is final once `read` has ended. */
export class DecodedFile {
  readonly description: FileDescription = { format: "unknown", encodings: [], problem: null };
  readonly #source: Chunks;
  readonly #maxBytes: number;

  constructor(source: AuditSource, { signal, maxDecompressedBytes = 2 ** 30 }: DecodeOptions) {
    if (!(maxDecompressedBytes > 0))
      throw invalid(`maxDecompressedBytes must be positive, not ${maxDecompressedBytes}`);
    this.#source = chunks(source, signal);
    this.#maxBytes = maxDecompressedBytes;
  }

  /** Yields only the start of a file of an unknown format. */
  async *read(source: Chunks = this.#source): Chunks {
    const { description } = this;
    try {
      let head: Uint8Array = EMPTY;
      while (head.length < HEAD_BYTES && formatOf(head) === "unknown") {
        const next = await source.next();
        if (next.done) break;
        head = concatenate([head, next.value]);
      }
      description.format = formatOf(head);
      if (description.format !== "unknown") return yield* prepend(head, source);
      const encoding = description.encodings.length < MAX_WRAPPERS && encodingOf(head.subarray(0, HEAD_BYTES));
      if (!encoding) {
        const kind = [appearsToBe(head), ...[...description.encodings].reverse()].join(" inside ");
        const fix = kind.includes("archive")
          ? "Unpack it first."
          : "Give a recording, plain or as gzip, hex or base64.";
        description.problem ??= `This appears to be ${kind}. ${fix}`;
        return yield head;
      }
      description.encodings.push(encoding);
      if (encoding === "bom") return yield* this.read(prepend(head.subarray(3), source));
      const whole = prepend(head, source);
      if (encoding === "gzip") yield* this.read(gunzip(whole, description, this.#maxBytes));
      else yield* this.read(decodeText(whole, description, encoding, textDecoder(head)));
    } finally {
      await source.return();
    }
  }
}

export async function* prepend(head: Uint8Array, rest: Chunks): Chunks {
  yield head;
  yield* rest;
}

/** Text counts as hex or base64 only if it decodes to a known format. */
function encodingOf(head: Uint8Array): FileEncoding | undefined {
  if (isGzip(head)) return "gzip";
  if (head[0] === 0xef && head[1] === 0xbb && formatOf(head.subarray(3)) !== "unknown") return "bom";
  const text = textDecoder(head).decode(head).replace(PREAMBLE, "");
  return (["hex", "base64"] as const).find((encoding) => {
    const { separators, foreign, decode } = ALPHABETS[encoding];
    const start = text.replace(separators, "").slice(0, 32);
    if (start.length < 32 || foreign.test(start)) return false;
    return isGzip(decode(start)) || formatOf(decode(start)) !== "unknown";
  });
}

/** The plain bytes of a file that may be gzip, hex or base64, for `remuda/inspect`. A plain `Blob` is not copied. */
export async function decodeFile(
  source: AuditSource,
  options: DecodeOptions = {},
): Promise<FileDescription & { blob: Blob }> {
  const file = new DecodedFile(source, options);
  const parts: Blob[] = [];
  for await (const chunk of file.read()) {
    if (source instanceof Blob && file.description.encodings.length === 0) return { ...file.description, blob: source };
    parts.push(new Blob([chunk as Uint8Array<ArrayBuffer>]));
  }
  return { ...file.description, blob: new Blob(parts) };
}

/** Whether a file found in a folder should be audited. One named like a recording always is, so that damage is reported. */
export async function isRecording(source: Blob, name: string, options: DecodeOptions = {}): Promise<boolean> {
  if (/(^|[/\\])[^./\\][^/\\]*\.audit(\.(gz|hex|b64|base64))*$/i.test(name)) return true;
  const file = new DecodedFile(source, options);
  for await (const _ of file.read()) break;
  return file.description.format !== "unknown";
}
