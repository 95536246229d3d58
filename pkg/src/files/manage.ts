/** Listing and deleting files. Neither needs a file's key. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { toHex, toOptions } from "../common/arguments.js";
import { removeFile } from "../unsent/files.js";
import { uncache } from "./cache.js";
import { fileError } from "./error.js";
import { MAX_FILE_BYTES, toHash } from "./format.js";
import { LocalStore } from "./local.js";
import { type FileRequestOptions, Transfer } from "./transfer.js";

/** A complete file, by the provider's unsigned word. */
export interface StoredFile {
  /** The `hash` of its reference. */
  hash: string;
  /** The id of its lane. */
  lane: string;
  /** Its length in bytes. */
  size: number;
  /** When its upload to this stream began, in milliseconds since 1970. */
  storedAtMs: number;
}

/** Options of `listFiles`. */
export interface ListFilesOptions extends FileRequestOptions {
  /** A lane's name or id. Defaults to every lane of the grant. */
  lane?: string;
}

/** `member` is the tag that the file is charged to. */
export type ListedFile = StoredFile & { member: string };

/**
 * Deletes a file for good, and frees its quota. A missing file is no error.
 * Its uploader may delete it, and so may a grant for its lane with both `LANE_ADMIN` and `GROUP_ADMIN`.
 *
 * The access endpoint stores the erasure, so no restore brings the file back, and every device drops its cached copy.
 * A client with explicit options has no endpoint. It deletes only the provider's copy and its own.
 *
 * Throws `client/file-denied`, `client/file-unreachable` after `retryMs`, `client/file-unsupported`,
 * `client/invalid-argument`, the error that ended the client, or the reason of `signal`.
 */
export async function deleteFile(
  remuda: Remuda,
  reference: { hash: string },
  options: FileRequestOptions = {},
): Promise<void> {
  const transfer = new Transfer(remuda, options);
  const hash = toHash(toOptions(reference, "reference").hash, "reference.hash");
  const local = new LocalStore(remuda);
  await local.use(() => removeFile(remuda, hash));
  const { eraseFile } = remuda.session;
  const erasure = eraseFile && (await transfer.askOwner(() => eraseFile(hash)));
  if (erasure === "denied")
    throw fileError("client/file-denied", "only its uploader with APPEND, or an admin of its lane, may delete a file");
  if (erasure !== "erased") await deleteUpload(transfer, hash);
  await uncache(local, hash);
}

/** Deletes only the provider's copy. That is enough for an upload which was given up. */
export async function deleteUpload(transfer: Transfer, hash: string): Promise<void> {
  await transfer.request(`files/delete/${hash}`, new Uint8Array(), 0);
}

/**
 * Yields the files that the grant can read, ascending by hash. Use it to delete files whose references have expired.
 *
 * Throws `client/file-denied` without `REPLAY`, `client/file-unreachable` after `retryMs`, `client/file-unsupported`,
 * `client/invalid-argument`, the error that ended the client, or the reason of `signal`.
 */
export async function* listFiles(remuda: Remuda, options: ListFilesOptions = {}): AsyncIterableIterator<StoredFile> {
  const transfer = new Transfer(remuda, options);
  const wanted = options.lane === undefined ? null : toHex(await remuda.lane(options.lane, transfer));
  for await (const { hash, lane, size, storedAtMs } of listAll(transfer))
    if (wanted === null || wanted === lane) yield { hash, lane, size, storedAtMs };
}

/** With `from`, the list starts at that hash. */
export async function* listAll(transfer: Transfer, from?: string): AsyncIterableIterator<ListedFile> {
  const before = BigInt(`0x${from ?? 0}`) - 1n;
  for (let after = before < 0n ? "" : before.toString(16).padStart(64, "0"); ; ) {
    const { files, next } = await transfer.json("files", new TextEncoder().encode(after));
    const advances = next === null || (typeof next === "string" && next > after);
    if (!Array.isArray(files) || !files.every(isListed) || !advances)
      throw fileError("client/file-unreachable", "its list of files is malformed");
    yield* files;
    if (next === null) return;
    after = next;
  }
}

function isListed(file: Partial<ListedFile> | null): file is ListedFile {
  const { hash, lane, member, size = -1, storedAtMs } = file ?? {};
  const hasIds = /^([0-9a-f]{64} ){2}[0-9a-f]{24}$/.test(`${hash} ${lane} ${member}`);
  return hasIds && Number.isInteger(size) && size >= 0 && size <= MAX_FILE_BYTES && Number.isInteger(storedAtMs);
}
