/**
 * Moves a page and the pages below it to another stream, by migrate-on-share (CIP-39 §16.2).
 * The two trees record the progress, so a second call with the same `id` finishes an interrupted move.
 */
import { moveDocument } from "remuda/admin";
import { lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import { sha256 } from "../bytes.js";
import type { Copied, Page } from "../catalog.js";
import { addressOf } from "../route.js";
import { filesOfPage } from "./page-files.js";
import { inWaves, roomOf, type SpaceClient, WAVE } from "./space-client.js";

export interface Move {
  /** The names of the copies derive from it. */
  id: string;
  page: string;
  /** Gets the lanes of a page and of its verified copy. It returns the copy's address if that is in another wiki. */
  onCopied(page: string, copy: string): unknown;
  /** A stopped move still finishes the pages that the target lists, because edits to their originals would be lost. */
  isStopped?(): boolean;
}

/** The server changes `tree` when it copies a page again after a restore. `movedIn` stays that of the move itself. */
export type Moved = Copied & { movedIn?: string };

/** Whether to copy the file with this id. */
export type FileFilter = (id: string) => boolean;

/** Resolves to false if the page has not moved, or if another move has taken it. */
export async function movePages(source: SpaceClient, target: SpaceClient, move: Move): Promise<boolean> {
  for (const client of [source, target]) await client.whenRead();
  if (!source.catalog.page(move.page) && !move.isStopped?.())
    throw new Error("The page has not reached the provider yet.");
  for (let wave = nextWave(source, target, move); wave.length > 0; wave = nextWave(source, target, move))
    await inWaves(wave, (page) => movePage(source, target, move, page));
  return source.catalog.copied(move.page)?.move === move.id;
}

/** Children go before their parents, so the rest stays one branch. That includes pages which are added meanwhile. */
function nextWave({ catalog }: SpaceClient, target: SpaceClient, move: Move): Page[] {
  const unclosed = catalog.departing(move.id);
  if (unclosed.length > 0) return unclosed;
  const rest = catalog.branch(move.page).filter(({ movedTo }) => movedTo === null);
  if (move.isStopped?.()) return rest.filter(({ lane }) => target.catalog.find(lane));
  const parents = new Set(rest.map(({ parent }) => parent));
  return rest.filter(({ lane }) => !parents.has(lane)).slice(0, WAVE);
}

async function placeOfCopy(target: SpaceClient, move: Move, lane: string): Promise<{ lane: string; room: string }> {
  const room = await sha256(new TextEncoder().encode(`${move.id} ${lane}`));
  // After a restore, the same name gives another lane.
  const known = target.catalog.entries.find((page) => page.room === room);
  return { room, lane: known?.lane ?? (await lanesOf(target.remuda, room)).document };
}

/** A page that its parent's move has left behind returns below that parent. */
function parentInTarget(source: SpaceClient, target: SpaceClient, { lane }: Page): string | null {
  const parent = source.catalog.departedParent(lane);
  return parent && (target.catalog.find(parent.lane)?.lane ?? null);
}

async function movePage(source: SpaceClient, target: SpaceClient, move: Move, page: Page): Promise<void> {
  const copy = await placeOfCopy(target, move, page.lane);
  const parent = page.lane === move.page || !page.parent ? null : await placeOfCopy(target, move, page.parent);
  const { include, isWritten } = await copyFiles(source, target, page);
  const currentTitle = (): string => source.catalog.titleOf(page.lane)?.text ?? "";
  const redirect = async (): Promise<void> => {
    if (!target.catalog.page(copy.lane)) {
      const formerLanes = [...page.formerLanes, page.lane];
      const place = parent
        ? { parent: parent.lane, order: page.order, isArchived: page.isArchiveRoot }
        : { parent: parentInTarget(source, target, page), isArchived: page.isArchived };
      target.catalog.arrive({ ...copy, ...place, title: currentTitle(), formerLanes, isWritten });
    }
    await target.saveTree();
    const address = move.onCopied(page.lane, copy.lane);
    source.catalog.depart(page.lane, typeof address === "string" ? address : addressOf(page), move.id);
    await source.saveTree();
  };
  const clients = { from: source.remuda, to: target.remuda };
  await moveDocument({ ...clients, document: roomOf(page), as: copy.room, redirect, ...(include && { include }) });
  // Members may have added files or changed the title until the lane was closed.
  const { state } = await copyFiles(source, target, page);
  const title = currentTitle();
  target.catalog.finishArrival(copy.lane, title);
  await target.saveTree();
  const tree = await source.firstTreeLane();
  const moved: Moved = { tree, movedIn: tree, state, move: move.id };
  source.catalog.finishDeparture(page.lane, title, moved);
  await source.saveTree();
}

/** Gives the copy of a moved page all that its original has, and closes the original. Returns the original's final state. */
export async function copyAgain(
  source: SpaceClient,
  target: SpaceClient,
  page: Page,
  copy: Page,
  isWanted?: FileFilter,
): Promise<Copied["state"]> {
  const { include } = await copyFiles(source, target, page, isWanted);
  const names = { document: roomOf(page), as: copy.room as string };
  await moveDocument({ from: source.remuda, to: target.remuda, ...names, ...(include && { include }) });
  return (await copyFiles(source, target, page, isWanted)).state;
}

/** Reads the page and copies its files. `include` is the content of an empty page or a sample, which no lane has. */
async function copyFiles(
  source: SpaceClient,
  target: SpaceClient,
  page: Page,
  isWanted: FileFilter = () => true,
): Promise<{ include: Uint8Array | null; isWritten: boolean; state: Copied["state"] }> {
  const { doc } = await source.read(page);
  try {
    for (const { id } of filesOfPage(doc)) {
      if (!isWanted(id)) continue;
      await source.copyFile(id, target.remuda, target.files);
      source.files.noteDeparture({ id, lane: page.lane });
    }
    const isWritten = doc.store.clients.size > 0;
    const state = [...Y.decodeStateVector(Y.encodeStateVector(doc))];
    return { include: isWritten && page.room !== null ? null : Y.encodeStateAsUpdate(doc), isWritten, state };
  } finally {
    doc.destroy();
  }
}
