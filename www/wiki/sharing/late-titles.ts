/** A title is part of the tree, which takes a rename without an error after the page has moved. */
import type { OpenSpaces } from "../spaces/open-spaces.js";
import type { Workspace } from "../workspace.js";

/** A move copies the title once more at its end. If a member did so too, the new letters would show twice. */
export function isStillMoving(spaces: OpenSpaces, { catalog }: Workspace, lane: string): boolean {
  const copy = spaces.find(lane);
  return catalog.isMoving(lane) || Boolean(copy?.workspace.catalog.isMoving(copy.page.lane));
}

/** Gives a moved page this member's late rename, once. Returns false if there is none or it cannot follow. */
export function carryTitle(spaces: OpenSpaces, { catalog, space }: Workspace, lane: string): boolean {
  const renamed = space.remembered.get("renamed") ?? [];
  const title = catalog.lateTitle(lane);
  const copy = spaces.findEditable(lane);
  if (title === null || !copy || !renamed.includes(lane)) return false;
  const others = renamed.filter((it) => it !== lane);
  space.remembered.set("renamed", others);
  copy.workspace.catalog.rename(copy.page.lane, title);
  return true;
}
