/** Recognises a file by its first bytes. */

export type FileFormat = "audit" | "feed-evidence" | "broadcast-evidence" | "unknown";

/** How much of a file is examined. */
export const HEAD_BYTES = 1024;

const FORMATS: Record<string, FileFormat> = {
  CBQSAUD1: "audit",
  WATCHEV1: "feed-evidence",
  BPSLTEV1: "broadcast-evidence",
};

const MAGIC: [start: string, name: string][] = [
  ["CBQSAUD1", "an audit file"],
  ["CBQSAUD", "an audit file of another version"],
  ["WATCHEV1", "Watchtower evidence"],
  ["BPSLTEV1", "BPS evidence"],
  ["\x1f\x8b", "gzip data"],
  ["PK\x03\x04", "a zip archive"],
  ["7z\xbc\xaf", "a 7-Zip archive"],
  ["BZh", "a bzip2 archive"],
  ["\xfd7zXZ", "an xz archive"],
  ["\x28\xb5\x2f\xfd", "a Zstandard archive"],
  ["%PDF", "a PDF document"],
  ["\x89PNG", "a PNG image"],
  ["\xff\xd8\xff", "a JPEG image"],
  ["\0asm", "a WebAssembly module"],
  ["\x7fELF", "an executable"],
  ["SQLite", "an SQLite database"],
];

const TEXTS: [pattern: RegExp, name: string][] = [
  [/^$/, "an empty file"],
  [/^\{\s*"verdict"/, "an audit report in JSON"],
  [/^[{[]/, "JSON"],
  [/^</, "HTML or XML"],
  [/^-----BEGIN [A-Z ]*PRIVATE KEY/, "a PEM private key"],
  [/^-----BEGIN/, "a PEM key or certificate"],
  [/^ssh-/, "an OpenSSH key"],
  [/^version https:..git-lfs/, "a Git LFS pointer"],
  [/^remuda1:/, "an exchanged checkpoint"],
  [/^0{7,8}:? /, "a hex dump with offsets (`xxd -p` writes plain hex)"],
  [/^(0x)?[\da-f\s]+$/i, "hex text"],
  [/^[\w+/-]{32}[\w+/=\r\n-]*$/, "base64 text"],
];

const latin1 = (bytes: Uint8Array): string => String.fromCharCode(...bytes.subarray(0, HEAD_BYTES));

export const formatOf = (head: Uint8Array): FileFormat =>
  Object.entries(FORMATS).find(([magic]) => latin1(head).startsWith(magic))?.[1] ?? "unknown";

export const isGzip = (head: Uint8Array): boolean => head[0] === 0x1f && head[1] === 0x8b;

/** Windows tools save text as UTF-16. The decoder drops a BOM. */
export function textDecoder([a, b]: Uint8Array): TextDecoder {
  if ((a === 0xff && b === 0xfe) || (a && b === 0)) return new TextDecoder("utf-16le");
  return new TextDecoder((a === 0xfe && b === 0xff) || (a === 0 && b) ? "utf-16be" : "utf-8");
}

/** Null for binary data. */
export function asText(bytes: Uint8Array): string | null {
  const decoder = textDecoder(bytes);
  const text = decoder.decode(bytes, { stream: true });
  // Almost any bytes are valid UTF-16.
  const binary = decoder.encoding === "utf-8" ? /[^\s -\ufffc]/ : /[^\s -~]/;
  return binary.test(text) ? null : text;
}

/** A noun phrase for an error message. */
export function appearsToBe(value: Uint8Array | string): string {
  const head =
    typeof value === "string" ? new TextEncoder().encode(value.slice(0, HEAD_BYTES)) : value.subarray(0, HEAD_BYTES);
  const start = latin1(head);
  const known = MAGIC.find(([magic]) => start.startsWith(magic));
  if (known) return known[1];
  if (start.startsWith("ustar", 257)) return "a tar archive";
  if (textDecoder(head).decode(head).startsWith("CBQSAUD1"))
    return "an audit file that was damaged by saving it as text";
  const text = asText(head)?.trim();
  return text === undefined ? "binary data" : (TEXTS.find(([pattern]) => pattern.test(text))?.[1] ?? "plain text");
}
