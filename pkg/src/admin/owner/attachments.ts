/** The files that go with erased messages. */
import type { FileReference } from "../../files/format.js";
import { findReferences, orNull } from "../../files/references.js";
import { unpack } from "../../pack/format.js";
import { type FoundRecord, findFiles } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/** The tag of the owner's own uploads. */
const OWNER = "0".repeat(24);

/** The hashes of the files that a message names. */
export interface Attachments {
  own: string[];
  foreign: string[];
}

/** Any member can name another's file, so only the author's own files belong to a message. Without authors, all do. */
export async function attachmentsOf(owner: Owner, { content, certificateId }: FoundRecord): Promise<Attachments> {
  const hashes = [...new Set(content ? referencesIn(content).map(({ hash }) => hash) : [])];
  if (hashes.length === 0 || !(await owner.state.load()).authors) return { own: hashes, foreign: [] };
  const author = certificateId ? await (await owner.certificates()).userOf(certificateId) : null;
  const uploader = author === null ? OWNER : await owner.memberTag(author);
  const located = await findFiles(owner, hashes);
  const foreign = hashes.filter((_, index) => located[index] && located[index].member !== uploader);
  return { own: hashes.filter((hash) => !foreign.includes(hash)), foreign };
}

/** The references in a record's content, which may be packed. Content that is no JSON has none. */
function referencesIn(content: Uint8Array): FileReference[] {
  const decoder = new TextDecoder();
  const parse = (part: Uint8Array): unknown => orNull(() => JSON.parse(decoder.decode(part)));
  return findReferences(orNull(() => unpack(content))?.map(parse));
}
