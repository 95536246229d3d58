/** Finds the file references in entries, and checks the exported files against them. */
import { ChunkCipher, chunkIndexes, type FileReference, Manifest, sha256 } from "../../files/format.js";
import { findReferences } from "../../files/references.js";
import type { ExportAuditOptions, ExportedFile } from "./types.js";

interface Reading {
  file: ExportedFile;
  manifest: Manifest;
  cipher: ChunkCipher;
  next: number;
  /** Null once a chunk has failed to decrypt. */
  parts: Blob[] | null;
}

/** Whether the export lacks a file that it should have. */
export const isAbsent = ({ isVerified, erasedAt }: ExportedFile): boolean => !isVerified && !erasedAt;

export class Attachments {
  readonly #known = new Map<string, { reference: FileReference; file: ExportedFile }>();
  #reading: Reading | null = null;

  constructor(private readonly onFile: ExportAuditOptions["onFile"]) {}

  get references(): FileReference[] {
    return [...this.#known.values()].map(({ reference }) => reference);
  }

  get files(): ExportedFile[] {
    return [...this.#known.values()].map(({ file }) => file);
  }

  /** Notes the references at any depth of a JSON value. */
  find(json: unknown): void {
    for (const reference of findReferences(json)) {
      const { hash, name = "file", size } = reference;
      if (!this.#known.has(hash)) this.#known.set(hash, { reference, file: { hash, name, size, isVerified: false } });
    }
  }

  /** A file without a known reference is skipped, because its reference may be in a document that was not read. */
  async manifest(bytes: Uint8Array): Promise<void> {
    this.#reading = null;
    const known = this.#known.get(await sha256(bytes));
    const manifest = known && !known.file.isVerified && (await Manifest.verify(bytes.slice(), known.reference));
    if (!manifest) return;
    const cipher = await ChunkCipher.of(known.reference.key, manifest.size);
    this.#reading = { file: known.file, manifest, cipher, next: 0, parts: [] };
  }

  /** Returns false for a chunk that its manifest does not list. */
  async chunk(bytes: Uint8Array): Promise<boolean> {
    const reading = this.#reading;
    if (!reading) return true;
    const index = reading.next++;
    if (!(await reading.manifest.lists(index, bytes))) return false;
    // The writer may have given a wrong key. The file then stays unverified.
    const [plain] = await Promise.allSettled([reading.cipher.decrypt(index, bytes)]);
    if (plain.status === "rejected") reading.parts = null;
    else if (this.onFile) reading.parts?.push(new Blob([plain.value]));
    if (reading.parts && reading.next === chunkIndexes(reading.file.size).length) {
      reading.file.isVerified = true;
      await this.onFile?.(reading.file, new Blob(reading.parts, { type: "application/octet-stream" }));
    }
    return true;
  }
}
