/** The parts of `spec/EXPORTS.md` that the page writes or checks. The others are in Rust. */
import type { Copy, Terms } from "../../access/succession/terms.js";
import { concatenate } from "../../common/concatenate.js";

export const TAGS = { header: 1, manifest: 8, chunk: 9, certificate: 10, seal: 11 } as const;
export const MAX_LANES = 512;
export const MAX_HEADER_BYTES = 16 << 20;
/** A document's name costs a hash for each predecessor. This is the work of 512 names and the most predecessors. */
const MAX_NAME_HASHES = MAX_LANES * 4_096;

/** The number of names that an export of all lanes can have. */
export const maxNames = (predecessors: readonly unknown[]): number =>
  Math.floor(MAX_NAME_HASHES / Math.max(1, predecessors.length));

export interface Header {
  context: string;
  streamId: string;
  providerKey: string;
  authority?: string | undefined;
  /** The authority key of a stream without authors. */
  erasureKey?: string | undefined;
  isFast: boolean;
  isEncrypted: boolean;
  isStrict?: boolean | undefined;
  lanes: string[] | "all";
  /** By lane id. */
  names: Record<string, string>;
  /** The documents whose ids derive through the stream's predecessors. Release 0.6.0 would refuse them in `names`. */
  copiedNames?: Record<string, string> | undefined;
  /** The names after the first 512, in an export of all lanes. Release 0.7.0 would refuse them in the other fields. */
  moreNames?: Record<string, string> | undefined;
  /** `Terms` as JSON. */
  terms?: string;
  challenge?: string;
  termsSignature?: string;
  labels?: Record<string, string> | undefined;
  fromMs?: number | undefined;
  toMs?: number | undefined;
  hasFiles: boolean;
}

/** An empty list counts as an empty object, because some languages encode both alike. */
export function areLabels(value: unknown = {}): boolean {
  if (Array.isArray(value)) return value.length === 0;
  return (
    typeof value === "object" && value !== null && Object.values(value).every((label) => typeof label === "string")
  );
}

/** A user's id can be the name of an inherited property, such as "constructor". */
export const labelOf = ({ labels = {} }: Header, id: string): string | undefined =>
  Object.hasOwn(labels, id) ? labels[id] : undefined;

export const utf8 = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);

export function frame(tag: keyof typeof TAGS, ...parts: Uint8Array[]): Uint8Array<ArrayBuffer> {
  const bytes = concatenate([Uint8Array.of(TAGS[tag], 0, 0, 0, 0), ...parts]);
  new DataView(bytes.buffer).setUint32(1, bytes.length - 5);
  return bytes;
}

export const copyOf = ({ terms }: Header): Copy | undefined => (JSON.parse(terms ?? "{}") as Terms).copy ?? undefined;
