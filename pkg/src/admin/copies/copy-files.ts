/** Copies the files of one stream to another, and reads them back verified. They stay encrypted, and keep their hashes. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Abortable } from "../../common/abort.js";
import { hasCode } from "../../files/error.js";
import { CHUNK_BYTES, chunkIndexes } from "../../files/format.js";
import { type ListedFile, listAll } from "../../files/manage.js";
import { type Destination, Transfer } from "../../files/transfer.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { adminError } from "../base/error.js";
import { createMissing, mapLanes } from "../records/copy-lanes.js";
import type { Progress } from "../records/copy-progress.js";
import type { StreamAdmin } from "../streams/stream.js";

const MAX_DELETIONS_BYTES = 16_384 * 32;
/** Each of them has several chunks in transit. */
const PARALLEL_LARGE_FILES = 8;

/** The owner's client of a stream. */
export interface Side {
  admin: StreamAdmin;
  remuda: Remuda;
}

/** Returns how many files there are. Chunks from an interrupted run are not sent again. Without `to` it only counts. */
export async function copyFiles(
  from: Side,
  to: Side | null,
  { signal }: Abortable,
  progress: Progress,
): Promise<number> {
  const source = new Transfer(from.remuda, { signal });
  // A proxy may also answer 404 while its provider is down, so that answer counts only after the provider has answered.
  const files = (await listSource(source)) ?? (await from.admin.read().then(() => listSource(source)));
  if (!files) return 0;
  if (to) await copyDeletions(source, new Transfer(to.remuda, { signal }));
  if (files.length === 0 || !to) return files.length;
  const lanes = new Map((await mapLanes(from.remuda, to.remuda)).map((copy) => [copy.from, copy]));
  // A custom copy may not have created them.
  await createMissing(to, [...new Set(files.flatMap(({ lane }) => lanes.get(lane) ?? []))]);
  const members = await mapMembers(from.admin, to.admin);
  const copyOne = async (file: ListedFile): Promise<void> => {
    const lane = lanes.get(file.lane)?.to;
    if (!lane) throw adminError("admin/migration-mismatch", `the lane of file ${file.hash} is not listed`);
    // A failure ends every request of its transfer, and must not be taken for that of another file.
    const target = new Transfer(to.remuda, { signal });
    await copyFile(file, source, target, { lane, member: members.get(file.member) ?? file.member });
    progress.add("files", 1, file.size);
  };
  const isLarge = ({ size }: ListedFile): boolean => size > CHUNK_BYTES;
  await mapParallel(
    files.filter((file) => !isLarge(file)),
    SMALL_REQUESTS,
    copyOne,
  );
  await mapParallel(files.filter(isLarge), PARALLEL_LARGE_FILES, copyOne);
  return files.length;
}

async function copyFile(file: ListedFile, source: Transfer, target: Transfer, destination: Destination): Promise<void> {
  const manifest = await source.manifest(file);
  await target.upload(manifest, destination, (index) => source.chunk(manifest, index));
  try {
    await target.manifest(file);
    await target.each(chunkIndexes(file.size), (index) => target.chunk(manifest, index));
  } catch (thrown) {
    const differs = hasCode(thrown, "client/file-corrupt") || hasCode(thrown, "client/file-not-found");
    throw differs ? adminError("admin/migration-mismatch", `file ${file.hash}`, thrown) : thrown;
  }
}

/** Without them, a reader of the new stream would take a deleted file for one that is still queued. */
async function copyDeletions(source: Transfer, target: Transfer): Promise<void> {
  const hashes = await source.request("files/deleted", new Uint8Array(), MAX_DELETIONS_BYTES);
  if (hashes.length > 0) await target.request("files/deleted", hashes, MAX_DELETIONS_BYTES);
}

/** Returns null for a node without a file store. */
async function listSource(source: Transfer): Promise<ListedFile[] | null> {
  const files: ListedFile[] = [];
  try {
    for await (const file of listAll(source)) files.push(file);
  } catch (thrown) {
    if (files.length > 0 || !hasCode(thrown, "client/file-unsupported")) throw thrown;
    return null;
  }
  return files;
}

/** A user's tag differs in each stream. With the new one, the uploader can still delete a file and is still charged for it. */
export async function mapMembers(from: StreamAdmin, to: StreamAdmin): Promise<Map<string, string>> {
  const { members } = await from.state.load();
  const tags = members.map(({ user }) => Promise.all([from.owner.memberTag(user), to.owner.memberTag(user)]));
  return new Map(await Promise.all(tags));
}
