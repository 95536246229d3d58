/** A title is part of the tree, which takes a rename without an error after the page has moved. */
import type { OpenSpaces } from "../spaces/open-spaces.js";
import type { Workspace } from "../workspace.js";

/** A move copies the title once more at its end. If a member did so too, the new letters would show twice. */
export function isStillMoving(spaces: OpenSpaces, { catalog }: Workspace, lane: string): boolean {
  const copy = spaces.find(lane);
  return catalog.isMoving(lane) || Boolean(copy?.workspace.catalog.isMoving(copy.page.lane));
}

export const draftKey = (lane: string): string => `title ${lane}`;

/** A move erases the original's title, with any late rename. An unsent title is therefore stored as an encrypted draft too. */
export function keepTitle({ catalog, membership }: Workspace, lane: string, isUnsent: boolean, before = ""): void {
  const title = catalog.titleOf(lane);
  // The draft's quote is the title before the first unsent change.
  const quote = membership.drafts.get(draftKey(lane))?.quote ?? before;
  if (!isUnsent) membership.drafts.set(draftKey(lane), null);
  else if (title) membership.drafts.set(draftKey(lane), { text: title.text, quote });
}

/** The title of a moved page, if it was changed here after the copy. */
export function lateTitle({ catalog, membership }: Workspace, lane: string): string | null {
  return catalog.isErased(lane) ? (membership.drafts.get(draftKey(lane))?.text ?? null) : catalog.lateTitle(lane);
}

/** Gives a moved page this member's late rename, once. Returns false if there is none or it cannot follow. */
export function carryTitle(spaces: OpenSpaces, workspace: Workspace, lane: string): boolean {
  const { space } = workspace;
  const renamed = space.remembered.get("renamed") ?? [];
  const title = lateTitle(workspace, lane);
  const copy = spaces.findEditable(lane);
  if (title === null || !copy || !renamed.includes(lane)) return false;
  const present = copy.workspace.catalog.titleOf(copy.page.lane)?.text ?? "";
  const before = workspace.membership.drafts.get(draftKey(lane))?.quote ?? present;
  // A teammate's title stays. A note then quotes this one.
  if (present !== before && !title.includes(present)) return false;
  const others = renamed.filter((it) => it !== lane);
  space.remembered.set("renamed", others);
  copy.workspace.catalog.rename(copy.page.lane, title);
  keepTitle(workspace, lane, false);
  return true;
}
