/** Decides which originals of moved pages may be erased: those whose text and files were just read back from their copy. */
import * as Y from "yjs";
import type { Copied, Page } from "../wiki/catalog.js";
import type { Departure } from "../wiki/files/file-index.js";
import { copyAgain, type FileFilter, type Moved } from "../wiki/sharing/move-pages.js";
import { inWaves, type SpaceClient } from "../wiki/sharing/space-client.js";
import type { Copies, Copy, Spaces } from "./copies.js";
import { filesUnusedBy } from "./erase.js";

/** An original that stays for now. */
export interface Obstacle {
  /** The id of the move that has copied it, if that is known. */
  move: string | undefined;
  error: unknown;
}

export interface Verified {
  pages: Page[];
  /** The originals whose copy an owner has deleted for good. */
  deleted: Page[];
  /** The files that no remaining page uses. */
  files: string[];
  /** The departures that need no more care once the pages and files are erased. */
  departures: Departure[];
  obstacles: Obstacle[];
}

export async function verifyCopies(source: SpaceClient, copies: Copies, spaces: Spaces): Promise<Verified> {
  const { catalog } = source;
  const tree = await source.firstTreeLane();
  const isErased = ({ lane }: Page): boolean => {
    const copied = catalog.copied(lane);
    return copied?.tree === tree && copied.isErased === true;
  };
  const departuresOf = ({ lane }: Page): Departure[] => source.files.storedDepartures.filter((it) => it.lane === lane);
  const withFiles = new Set(source.files.storedDepartures.map(({ lane }) => lane));
  const isDue = (page: Page): boolean =>
    !isErased(page) || withFiles.has(page.lane) || spaces.deletedPages.has(page.lane);
  const due = catalog.departed.filter((page) => !catalog.isMoving(page.lane) && isDue(page));

  const verified: Verified = { pages: [], deleted: [], files: [], departures: [], obstacles: [] };
  const noteObstacle = (lane: string, error: unknown): unknown =>
    verified.obstacles.push({ move: catalog.copied(lane)?.move, error });
  /** Only a recorded deletion says that a copy is gone. Any other missing copy may be in an absent browser. */
  const giveUp = (page: Page): void => {
    verified.deleted.push(page);
    if (!isErased(page)) {
      catalog.noteCopied(page.lane, { ...catalog.copied(page.lane), tree, state: [], isErased: false });
      verified.pages.push(page);
    }
    verified.departures.push(...departuresOf(page));
  };
  const verify = async (page: Page): Promise<void> => {
    if (spaces.deletedPages.has(page.lane)) return giveUp(page);
    const copy = await copies.find(spaces, source, page);
    if (!copy) throw new Error("No space has the copy of a moved page, so its original stays stored.");
    const isDeleted = copy.client.catalog.isErased(copy.page.lane);
    const isWanted = undeletedFiles(spaces, page);
    const record: Moved | undefined = catalog.copied(page.lane);
    const isRestored = (record?.movedIn ?? record?.tree) !== tree;
    if (!isErased(page)) {
      source.files.reopenDepartures(page.lane);
      const copied = isDeleted ? { tree, state: [] } : await verifyText(source, page, copy, tree, isWanted);
      const forwarding = copies.seal(page.lane, copy);
      copies.updateForwardings(spaces, page, copy);
      catalog.noteCopied(page.lane, { ...catalog.copied(page.lane), ...copied, forwarding, isErased: false });
      verified.pages.push(page);
    }
    const departures: Departure[] = [];
    for (const departure of departuresOf(page)) {
      const { id } = departure;
      const isLost = !isDeleted && isWanted(id) && !(await source.verifyFile(id, copy.client));
      // An erasure would also delete the copies in browsers, which are now the only ones.
      if (isLost && isRestored) source.files.recall(id);
      if (!isLost || !source.files.isListed(id)) departures.push(departure);
    }
    await source.saveTree();
    await copy.client.saveTree();
    verified.departures.push(...departures);
  };
  await inWaves(due, (page) => verify(page).catch((error) => noteObstacle(page.lane, error)));

  const isVerified = ({ id, lane }: Departure): boolean =>
    verified.departures.some((it) => it.id === id && it.lane === lane);
  const needed = new Set(source.files.storedDepartures.filter((it) => !isVerified(it)).map(({ id }) => id));
  const leaving = verified.departures.filter((it) => !source.files.hasStayed(it));
  const files = leaving.map(({ id }) => id).filter((id) => !needed.has(id));
  try {
    verified.files = await filesUnusedBy(source, catalog.all, files);
  } catch (error) {
    for (const { lane } of verified.departures.splice(0)) noteObstacle(lane, error);
  }
  return verified;
}

/** Leaves out the files that an owner has deleted from this original's copy. */
export function undeletedFiles({ deletedFiles }: Spaces, { lane }: Page): FileFilter {
  return (id) => !deletedFiles.has(`${lane} ${id}`);
}

/** A restore can open the original again and can lose the copy, so an earlier stream's record of the copy is void. */
export async function verifyText(
  source: SpaceClient,
  page: Page,
  copy: Copy,
  tree: string,
  isWanted: FileFilter,
): Promise<Copied> {
  const copied = source.catalog.copied(page.lane);
  if (copied?.tree === tree && (await hasState(copy, copied.state))) return copied;
  const state = await copyAgain(source, copy.client, page, copy.page, isWanted);
  if (await hasState(copy, state)) return { tree, state };
  throw new Error("The copy of a moved page lacks some of its text, so its original stays stored.");
}

async function hasState({ client, page }: Copy, state: Copied["state"]): Promise<boolean> {
  const { doc } = await client.read(page);
  const isComplete = state.every(([writer, clock]) => Y.getState(doc.store, writer) >= clock);
  doc.destroy();
  return isComplete;
}
