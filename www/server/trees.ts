/**
 * A tree's history has every title that it ever had, and a single edit cannot be erased.
 * To erase titles, the server moves the tree to its next generation, which lacks deleted content, and erases the earlier one.
 */
import type { Remuda } from "remuda";
import { moveDocument, type StreamAdmin } from "remuda/admin";
import { lanesOf } from "remuda/yjs";
import { SUCCESSOR, treeName } from "../wiki/names.js";
import type { SpaceClient } from "../wiki/sharing/space-client.js";

/** After a restore, a browser can bring a generation that the backup lacks. The search for those ends at a gap this long. */
const MAX_GAP = 32;

export interface TreeState {
  generation: number;
  /** The earlier generations that are not erased yet. */
  retired: number[];
}

/** By stream. A restore makes a new stream, whose tree may be an earlier generation. */
export interface TreeStore {
  get(streamId: string): TreeState | undefined;
  set(streamId: string, state: TreeState): void;
}

/** The status of each generation's lane, through the last one that exists. */
async function listGenerations(remuda: Remuda): Promise<(string | undefined)[]> {
  const statuses = new Map<string, string>();
  for await (const { lane, status } of remuda.lanes()) statuses.set(lane, status);
  const found: (string | undefined)[] = [];
  for (let generation = 0; generation < found.length + MAX_GAP; generation++) {
    const status = statuses.get((await lanesOf(remuda, treeName(generation))).document);
    if (status) found[generation] = status;
  }
  return found;
}

/** The present generation is the first that is not closed. The renewal that has made it may be unfinished. */
export async function findTree(remuda: Remuda): Promise<TreeState> {
  const statuses = await listGenerations(remuda);
  let generation = 0;
  while (statuses[generation] === "closed") generation++;
  return { generation, retired: generation > 0 ? [generation - 1] : [] };
}

/** Resolves when no record or snapshot has the content that is deleted in the tree. `client` has the earlier tree afterwards. */
export async function renewTree(stream: StreamAdmin, client: SpaceClient, store: TreeStore): Promise<void> {
  const { remuda, tree } = client;
  const state = store.get(stream.streamId) as TreeState;
  const { length } = await listGenerations(remuda);
  const generation = Math.max(length, state.generation + 1);
  const skipped = Array.from({ length: generation - state.generation }, (_, index) => state.generation + index);
  const redirect = async (): Promise<void> => {
    store.set(stream.streamId, { generation, retired: [...state.retired, ...skipped] });
    tree.doc.getMap(SUCCESSOR).set("generation", generation);
    await client.saveTree();
  };
  const names = { document: treeName(state.generation), as: treeName(generation) };
  await moveDocument({ from: remuda, to: remuda, ...names, redirect });
  await eraseRetiredTrees(stream, remuda, store, state.generation);
}

/** Gives the present tree the last edits of the retired ones, and erases those. `moved` needs no further copy. */
export async function eraseRetiredTrees(
  stream: StreamAdmin,
  remuda: Remuda,
  store: TreeStore,
  moved?: number,
): Promise<void> {
  const { generation, retired } = store.get(stream.streamId) as TreeState;
  if (retired.length === 0) return;
  for (const earlier of retired.filter((it) => it !== moved)) {
    const names = { document: treeName(earlier), as: treeName(generation) };
    await moveDocument({ from: remuda, to: remuda, ...names }).catch((error) => {
      if (error.code !== "admin/no-document") throw error;
    });
  }
  await stream.eraseMoved({ documents: retired.map(treeName) });
  store.set(stream.streamId, { generation, retired: [] });
}
