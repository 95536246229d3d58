/** The files that go with erased messages. */
import { findReferences, orNull } from "../../files/references.js";
import { unpack } from "../../pack/format.js";
import { findFiles } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/** The tag of the owner's own uploads. */
const OWNER = "0".repeat(24);

/** The hashes of the files that a message names. */
export interface Attachments {
  own: string[];
  foreign: string[];
}

/** Any member can name another's file, so only the author's own files belong to a message. Without authors, all do. */
export async function attachmentsOf(
  owner: Owner,
  content: Uint8Array | null,
  author: string | null,
): Promise<Attachments> {
  const hashes = hashesIn(content);
  if (hashes.length === 0 || !(await owner.state.load()).authors) return { own: hashes, foreign: [] };
  const uploader = author === null ? OWNER : await owner.memberTag(author);
  const located = await findFiles(owner, hashes);
  const foreign = hashes.filter((_, index) => located[index] && located[index].member !== uploader);
  return { own: hashes.filter((hash) => !foreign.includes(hash)), foreign };
}

/** The files that a record's content names. It may be packed. Content that is no JSON names none. */
export function hashesIn(content: Uint8Array | null): string[] {
  const decoder = new TextDecoder();
  const parse = (part: Uint8Array): unknown => orNull(() => JSON.parse(decoder.decode(part)));
  const values = content && orNull(() => unpack(content))?.map(parse);
  return [...new Set(findReferences(values).map(({ hash }) => hash))];
}
