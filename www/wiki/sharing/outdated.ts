/** A teammate can change the tree while a Share dialog is open. The dialog then describes a place that is gone. */
import type { Page } from "../catalog.js";
import type { Workspace } from "../workspace.js";

const REOPEN = "Close this dialog, and open Share again.";

export function requireInPlace({ catalog }: Workspace, { lane }: Page): void {
  if (catalog.page(lane)?.movedTo !== null)
    throw new Error(`Nothing was changed, because this page has left its space since you opened this. ${REOPEN}`);
}

/** `shown` are the lanes of the branch when the dialog opened. */
export function requireSameBranch(workspace: Workspace, page: Page, shown: string[]): void {
  requireInPlace(workspace, page);
  const lanes = workspace.catalog.branch(page.lane).map(({ lane }) => lane);
  if (lanes.some((lane) => !shown.includes(lane)))
    throw new Error(`Nothing was moved, because more pages are below this one now. ${REOPEN}`);
}
