/** Deletes pages and files for good. Unlike the erasure of a moved page, a restore does not undo it. */
import { RemudaError } from "remuda";
import { deleteFile } from "remuda/files";
import { filesOfPage } from "../wiki/sharing/page-files.js";
import { inWaves, type SpaceClient } from "../wiki/sharing/space-client.js";
import { erase, filesUnusedBy, type OpenSpace } from "./erase.js";
import type { TreeStore } from "./trees.js";

/** A page by its lane, or a file by its id in the index. `hash` names one upload, so that a later one of the same file stays. */
export type Item = ({ page: string } | DeletedFile) & {
  /** The person who deleted it. Releases through 0.8.0 did not store that. */
  by?: string;
};

interface DeletedFile {
  file: string;
  hash: string;
  /** The lanes that the pages with this file had before their moves. A restore must not copy the file from those again. */
  formerLanes?: string[];
}

/** The items that go, and the lanes that its pages had before their moves. Or the reason for a refusal. */
export type Plan = { items: Item[]; formerLanes?: string[] } | { refusal: string };

/** An archived page goes with the pages below it, and with the files that no other page uses. */
export async function planPage(client: SpaceClient, lane: string): Promise<Plan> {
  const { catalog } = client;
  const page = catalog.page(lane);
  if (page?.isDeleted) return { items: [] };
  if (!page?.isArchived || page.hasLeft) return { refusal: "This page is not in the archive. Archive it first." };
  const pages = catalog.branch(lane);
  if (pages.some((it) => catalog.isMoving(it.lane)))
    return { refusal: "This page is moving between spaces. Try again after the move." };
  const used = new Set<string>();
  await inWaves(pages, async (it) => {
    const { doc } = await client.read(it);
    for (const { id } of filesOfPage(doc)) used.add(id);
    doc.destroy();
  });
  // A page that has moved may still await its copy of a file.
  for (const { id } of client.files.storedDepartures) used.delete(id);
  const lanes = new Set(pages.map((it) => it.lane));
  const others = catalog.all.filter((it) => !lanes.has(it.lane));
  const files = await filesUnusedBy(client, others, [...used]);
  const items = [...pages.map((it) => ({ page: it.lane })), ...files.flatMap((id) => uploadsOf(client, id))];
  return { items, formerLanes: pages.flatMap((it) => it.formerLanes) };
}

/** The pages and files that go with a space. */
export function planSpace(client: SpaceClient): Plan {
  const items = [...client.files.references.keys()].flatMap((id) => uploadsOf(client, id));
  return { items, formerLanes: client.catalog.all.flatMap((page) => page.formerLanes) };
}

/** The originals that moves of these pages and files have left in a space. A restore can bring them back. */
export function originalsIn({ catalog, files }: SpaceClient, formerLanes: string[], items: Item[]): Item[] {
  const isHere = (lane: string): boolean => Boolean(catalog.page(lane));
  const pages = formerLanes.filter(isHere).map((page) => ({ page }));
  const uploads = items.flatMap((item) => {
    if (!("file" in item) || !files.withdrawn.get(item.file)?.hasMoved) return [];
    return files.withdrawnUploads(item.file).map((hash) => ({ file: item.file, hash }));
  });
  return pages.length > 0 || formerLanesOfFiles(items).some(isHere) ? [...pages, ...uploads] : [];
}

export function formerLanesOfFiles(items: Item[]): string[] {
  return items.flatMap((item) => ("file" in item && item.formerLanes) || []);
}

export async function planFile(client: SpaceClient, id: string): Promise<Plan> {
  const [listed, ...others] = uploadsOf(client, id);
  if (!listed && client.files.withdrawn.has(id)) return { items: [] };
  if (!listed) return { refusal: "This file has not been uploaded yet. Try again when it has arrived." };
  const arrived = client.catalog.all.filter((page) => page.formerLanes.length > 0);
  const formerLanes: string[] = [];
  await inWaves(arrived, async (page) => {
    const { doc } = await client.read(page);
    if (filesOfPage(doc).some((file) => file.id === id)) formerLanes.push(...page.formerLanes);
    doc.destroy();
  });
  return { items: [{ ...listed, ...(formerLanes.length > 0 && { formerLanes }) }, ...others] };
}

function uploadsOf({ files }: SpaceClient, file: string): DeletedFile[] {
  const listed = files.references.get(file)?.hash;
  return listed ? [listed, ...files.unlistedUploads(file)].map((hash) => ({ file, hash })) : [];
}

/** It can be repeated. An item that a restored space lacks is no error. */
export async function deleteItems({ stream, client }: OpenSpace, trees: TreeStore, items: Item[]): Promise<void> {
  const { catalog, files, remuda } = client;
  const pages = items.flatMap((item) => ("page" in item && catalog.page(item.page)) || []);
  const uploads = items.filter((item) => "file" in item);
  const listed = uploads.filter(({ file, hash }) => files.references.get(file)?.hash === hash);
  const remove = async ({ documents }: { documents: string[] }): Promise<void> => {
    for (const document of documents)
      await stream.deleteDocument(document).catch((error: unknown) => {
        // Nobody has written in the page.
        if (RemudaError.from(error).code !== "admin/no-document") throw error;
      });
    for (const upload of uploads) await deleteFile(remuda, upload);
  };
  client.tree.doc.transact(() => {
    for (const item of items) if ("page" in item) catalog.delete(item.page, item.by);
    for (const { file, hash, by } of uploads) files.noteDeletion(file, [hash], by);
  });
  await erase({ stream, client }, trees, { pages, files: listed.map(({ file }) => file), remove });
}
