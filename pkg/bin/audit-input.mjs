// @ts-check
/** The files and trust flags of the auditing commands. */
import { createReadStream, createWriteStream, mkdtempSync, openAsBlob, rmSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";

import { isExport, latestExport } from "remuda/inspect";
import { isRecording } from "remuda/verify";

import { MAX_OBJECT_BYTES } from "../dist/verify/bytes.js";

/** @typedef {{ name: string, blob: Blob }} Input */

export const TRUST_OPTIONS = /** @type {const} */ ({
  chain: { type: "string" },
  context: { type: "string" },
  stream: { type: "string" },
  "provider-key": { type: "string" },
  authority: { type: "string" },
  node: { type: "string", multiple: true },
});

export const TRUST_USAGE = `  --provider-key KEY  the key that must have signed: PEM, DER or hex, or a file with it
  --authority KEY     the owner's key that must have signed certificates and erasure orders
  --node URL          a chain node that must confirm the key; may be repeated
  --stream ID         the stream that you expect
  --chain NUMBER      the chain that you expect; --context HEX also pins its instance`;

/**
 * @param {{ chain?: string, context?: string, stream?: string, "provider-key"?: string, authority?: string, node?: string[] }} flags
 * @returns {Promise<import("remuda/verify").TrustRoot>}
 */
export async function trustRoot({ chain, context, stream, "provider-key": key, authority, node }) {
  return {
    chainId: chain,
    context,
    streamId: stream,
    providerKey: key && (await fileOrValue(key)),
    authority: authority && (await fileOrValue(authority)),
    node,
  };
}

/** The content of a small file or of standard input, or else the argument itself. @type {(argument: string) => Promise<Uint8Array | string>} */
export async function fileOrValue(argument) {
  const mayBeValue = /^(0x)?[\da-f\s]+$/i.test(argument) || (argument.length >= 40 && !argument.includes("."));
  if (mayBeValue && !(await stat(argument).catch(() => null))) return argument;
  // One byte over the limit is enough for the decoder to refuse it.
  return buffer(createReadStream(argument, { end: MAX_OBJECT_BYTES, ...(argument === "-" && { fd: 0 }) }));
}

/** @type {(name: string, text: string | undefined) => number | undefined} */
export function positive(name, text) {
  if (text !== undefined && !(Number(text) > 0))
    throw new TypeError(`--${name} must be a positive number, not "${text}"`);
  return text === undefined ? undefined : Number(text);
}

/** A path in a private folder, which is removed when the process ends. @type {() => string} */
export function temporaryPath() {
  const folder = mkdtempSync(join(tmpdir(), "remuda-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  process.once("SIGINT", () => process.exit(130));
  return join(folder, "file");
}

/** A pipe is copied to a temporary file, because evidence is taken out in a second pass. @type {(path: string) => Promise<Input>} */
export async function openFile(path) {
  const entry = path === "-" ? null : await stat(path);
  if (entry?.isFile()) return { name: path, blob: await openAsBlob(path) };
  if (entry && !entry.isFIFO() && !entry.isSocket())
    throw new TypeError(`${path} is a ${entry.isDirectory() ? "folder" : "device"}, not a file`);
  const copy = temporaryPath();
  await pipeline(entry ? createReadStream(path) : process.stdin, createWriteStream(copy));
  return { name: entry ? path : "standard input", blob: await openAsBlob(copy) };
}

/** A folder's file that is named like an export counts as one, so that its damage is reported. */
const EXPORT_NAME = /(^|[/\\])[^./\\][^/\\]*\.export(\.gz)?$/i;

/** The last export that is named by itself, or else the latest of the folders. @type {(named: Input[], all: Input[]) => Promise<Input | undefined>} */
async function auditedExport(named, all) {
  const areExports = await Promise.all(named.map(({ blob }) => isExport(blob)));
  if (areExports.includes(true)) return named[areExports.lastIndexOf(true)];
  const exports = [];
  for (const { blob } of all) if (await isExport(blob)) exports.push(blob);
  const latest = exports.length > 0 && (await latestExport(exports));
  return all.find(({ blob }) => blob === latest);
}

/**
 * Opens files and folders. A folder's other files are skipped, unless they are named like recordings or exports.
 * @type {(paths: string[]) => Promise<{ inputs: Input[], skipped: string[], audited: Input | undefined }>}
 */
export async function openAll(paths) {
  const [inputs, skipped] = [/** @type {Input[]} */ ([]), /** @type {string[]} */ ([])];
  const files = /** @type {Map<string, Input>} */ (new Map());
  for (const path of new Set(paths))
    if (path === "-" || !(await stat(path)).isDirectory()) files.set(path, await openFile(path));
  for (const path of new Set(paths)) {
    const file = files.get(path);
    if (file) {
      inputs.push(file);
      continue;
    }
    const before = inputs.length;
    for (const entry of (await readdir(path, { recursive: true })).sort()) {
      const name = join(path, entry);
      // A killed `remuda watch` can leave a partial file. Its records are recorded again.
      if (/^\.\d+\.partial$/.test(entry) || !(await stat(name)).isFile()) continue;
      const input = await openFile(name);
      const isExported = EXPORT_NAME.test(entry) || (await isExport(input.blob));
      if (isExported || (await isRecording(input.blob, entry))) inputs.push(input);
      else skipped.push(name);
    }
    if (inputs.length === before) throw new TypeError(`the folder ${path} has no audit files or exports`);
  }
  const named = paths.flatMap((path) => files.get(path) ?? []);
  return { inputs, skipped, audited: await auditedExport(named, inputs) };
}
