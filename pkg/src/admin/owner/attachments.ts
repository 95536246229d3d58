/** The files that go with erased messages. */
import type { FileReference } from "../../files/format.js";
import { findReferences, orNull } from "../../files/references.js";
import { unpack } from "../../pack/format.js";
import type { ErasedFile } from "../state/erasures.js";
import { type FoundRecord, findFiles } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/** Any member can name another's file in a message, so only the author's own files go with it. */
export async function attachmentsOf(
  owner: Owner,
  records: FoundRecord[],
  atMs: number,
): Promise<{ erasedFiles: ErasedFile[]; keptFiles: string[] }> {
  const erased = new Map<string, ErasedFile>();
  const named = new Set<string>();
  for (const { content, certificateId, lane } of records) {
    const hashes = content ? referencesIn(content).map(({ hash }) => hash) : [];
    if (hashes.length === 0) continue;
    const author = certificateId ? await (await owner.certificates()).userOf(certificateId) : null;
    const uploader = author === null ? null : await owner.memberTag(author);
    const located = await findFiles(owner, hashes);
    for (const [index, hash] of hashes.entries()) {
      const file = located[index];
      named.add(hash);
      if (!file || !uploader || file.member === uploader) erased.set(hash, { hash, lane: file?.lane ?? lane, atMs });
    }
  }
  return { erasedFiles: [...erased.values()], keptFiles: [...named].filter((hash) => !erased.has(hash)) };
}

/** The references in a record's content, which may be packed. Content that is no JSON has none. */
function referencesIn(content: Uint8Array): FileReference[] {
  const decoder = new TextDecoder();
  const parse = (part: Uint8Array): unknown => orNull(() => JSON.parse(decoder.decode(part)));
  return findReferences(orNull(() => unpack(content))?.map(parse));
}
