/** References, manifests and encrypted chunks. `spec/FILES.md` has the format. */
import { invalid, toOptions } from "../common/arguments.js";
import { concatenate } from "../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { fileError } from "./error.js";

/** The largest file, in bytes: 256 MiB. */
export const MAX_FILE_BYTES = 256 << 20;
/** The plaintext bytes of every chunk but the last. */
export const CHUNK_BYTES = 512 << 10;
export const TAG_BYTES = 16;
const HEADER_BYTES = 9;
const HASH_BYTES = 32;

/**
 * Names a file and holds its key. Put it in a payload as JSON. It stays valid after a recovery or a migration.
 * Reading the file also needs a grant for the lane that it was uploaded to.
 */
export interface FileReference {
  /** The version of the format. */
  version: 1;
  /** 64 hex digits that fix every byte of the encrypted file. */
  hash: string;
  /** The file's own AES-256 key, as 64 hex digits. */
  key: string;
  /** The length in bytes. */
  size: number;
  /** The sender's name for the file. Nothing verifies it. */
  name?: string;
  /** The sender's media type. Nothing verifies it. */
  type?: string;
  /** The reference was made before the upload, so a reader waits for a missing file. */
  queued?: true;
}

/** What identifies the stored bytes of a file. */
export type FileId = Pick<FileReference, "hash" | "size">;

export function toHash(value: unknown, name: string): string {
  if (typeof value === "string" && /^[0-9a-f]{64}$/.test(value)) return value;
  // The value may be a key.
  throw invalid(name, "64 lower-case hex digits, as `putFile` returned them", `this ${typeof value}`);
}

/** A reference comes from another member, so nothing about it is assumed. */
export function toReference(value: FileReference): FileReference {
  const { version, hash, key, size, type } = toOptions(value, "reference");
  if (version !== 1) throw invalid("reference.version", "1", version);
  if (!Number.isInteger(size) || size < 0 || size > MAX_FILE_BYTES)
    throw invalid("reference.size", `a whole number from 0 to ${MAX_FILE_BYTES}`, size);
  const checked = { version, hash: toHash(hash, "reference.hash"), key: toHash(key, "reference.key"), size };
  return typeof type === "string" ? { ...checked, type } : checked;
}

/** An empty file has one chunk. */
export function chunkIndexes(size: number): number[] {
  return Array.from({ length: Math.max(1, Math.ceil(size / CHUNK_BYTES)) }, (_, index) => index);
}

/** The plaintext bytes of a chunk. */
export function chunkSize(size: number, index: number): number {
  return Math.min(CHUNK_BYTES, size - index * CHUNK_BYTES);
}

export async function sha256(bytes: Uint8Array): Promise<string> {
  return bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>)));
}

/** The size of a file and the hash of each encrypted chunk. */
export class Manifest implements FileId {
  private constructor(
    readonly bytes: Uint8Array,
    readonly hash: string,
    readonly size: number,
  ) {}

  static async of(size: number, chunkHashes: string[]): Promise<Manifest> {
    const bytes = concatenate([header(size), hexToBytes(chunkHashes.join(""))]);
    return new Manifest(bytes, await sha256(bytes), size);
  }

  static byteLength(size: number): number {
    return HEADER_BYTES + HASH_BYTES * chunkIndexes(size).length;
  }

  /** Returns null unless `bytes` are the manifest of this file. */
  static async verify(bytes: Uint8Array, { hash, size }: FileId): Promise<Manifest | null> {
    const isShaped = bytes.length === Manifest.byteLength(size) && header(size).every((byte, at) => byte === bytes[at]);
    return isShaped && (await sha256(bytes)) === hash ? new Manifest(bytes, hash, size) : null;
  }

  /** The SHA-256 of the encrypted chunk with this index. */
  hashAt(index: number): Uint8Array {
    const start = HEADER_BYTES + index * HASH_BYTES;
    return this.bytes.subarray(start, start + HASH_BYTES);
  }

  /** Whether `chunk` is the encrypted chunk with this index. */
  async lists(index: number, chunk: Uint8Array): Promise<boolean> {
    if (chunk.length !== chunkSize(this.size, index) + TAG_BYTES) return false;
    return (await sha256(chunk)) === bytesToHex(this.hashAt(index));
  }
}

function header(size: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(HEADER_BYTES));
  view.setUint8(0, 1);
  view.setBigUint64(1, BigInt(size));
  return new Uint8Array(view.buffer);
}

/** AES-256-GCM with the chunk's index as the nonce. Chunks of two contents must never be sent under one key. */
export class ChunkCipher {
  private constructor(
    private readonly key: CryptoKey,
    private readonly size: number,
  ) {}

  static async of(key: string, size: number): Promise<ChunkCipher> {
    const imported = await crypto.subtle.importKey("raw", hexToBytes(key), "AES-GCM", false, ["encrypt", "decrypt"]);
    return new ChunkCipher(imported, size);
  }

  async encrypt(index: number, plain: Uint8Array<ArrayBuffer>): Promise<Uint8Array<ArrayBuffer>> {
    return new Uint8Array(await crypto.subtle.encrypt(this.#parameters(index), this.key, plain));
  }

  async decrypt(index: number, chunk: Uint8Array): Promise<Uint8Array<ArrayBuffer>> {
    try {
      const sealed = chunk as Uint8Array<ArrayBuffer>;
      return new Uint8Array(await crypto.subtle.decrypt(this.#parameters(index), this.key, sealed));
    } catch (thrown) {
      throw fileError("client/file-corrupt", `the reference's key does not decrypt chunk ${index}`, thrown);
    }
  }

  #parameters(index: number): AesGcmParams {
    const iv = new DataView(new ArrayBuffer(12));
    iv.setUint32(8, index);
    const additionalData = concatenate([new TextEncoder().encode("remuda/file/v1"), header(this.size)]);
    return { name: "AES-GCM", iv, additionalData };
  }
}
