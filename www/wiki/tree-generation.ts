/** The server replaces a space's tree in order to erase titles from its history. An open tab continues in the new one. */
import type { Membership } from "./membership.js";
import { SUCCESSOR, treeName } from "./names.js";
import { HOME, type Session } from "./service.js";
import { Space } from "./spaces/space.js";
import type { Workspace } from "./workspace.js";

/** How often a tab whose tree is closed asks for the next one. */
const RETRY_MS = 1_000;

/** A browser opens the generation that it has stored, with its unsent edits. A space that is new to it starts at the present one. */
export function noteFirstTrees(membership: Membership, { trees = {} }: Session): void {
  const known = membership.spaces.map(({ id }) => id);
  if (membership.remembered.get("joined")) known.push(HOME);
  for (const [id, generation] of Object.entries(trees))
    if (!known.includes(id)) new Space(membership, id).remembered.set("tree", generation);
}

export function followTreeGenerations({ membership, space, tree, closed }: Workspace, opened: number): void {
  let generation = opened;
  let isSwitching = false;
  const remember = (): void => {
    try {
      if (space.remembered.get("tree") !== generation) space.remembered.set("tree", generation);
    } catch (error) {
      console.warn("The generation of the tree was not stored.", error);
    }
  };
  const follow = async (): Promise<void> => {
    const present = membership.trees[space.id] ?? generation;
    if (isSwitching || present === generation || space.hasLeft || closed.aborted) return;
    isSwitching = true;
    try {
      await tree.switchRoom(treeName(present), { signal: closed });
      generation = present;
      remember();
    } catch (error) {
      if (!closed.aborted) console.warn("The new tree has not opened yet.", error);
    }
    isSwitching = false;
  };
  const successor = tree.doc.getMap<number>(SUCCESSOR);
  const check = async (): Promise<void> => {
    const isClosed = tree.saveError?.code === "provider/lane-closed";
    const isErased = tree.historyError?.code === "client/history-missing";
    const isReplaced = (successor.get("generation") ?? 0) > generation;
    if ((isClosed || isErased || isReplaced) && !isSwitching && navigator.onLine) await membership.refresh();
    await follow();
  };
  const run = (): void => void check().catch((error) => console.warn("The present tree is not known.", error));

  const timer = setInterval(run, RETRY_MS);
  closed.addEventListener("abort", () => clearInterval(timer));
  successor.observe(run);
  membership.addEventListener("change", () => void follow(), { signal: closed });
  // Another tab may have stored a later generation. The next start must open the one that has this edit.
  tree.doc.on("update", (_, origin) => origin === tree || remember());
  void follow();
}
