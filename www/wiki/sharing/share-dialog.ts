/** The Share dialog: a page's link, its readers, its guest links, and moving it to other readers. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, copyField, openDialog } from "../dialog.js";
import { addressOf, linkTo } from "../route.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";
import type { Workspace } from "../workspace.js";
import { branchLinks } from "./branch-links.js";
import { type Destination, otherSpace, otherWiki } from "./destinations.js";
import { GuestLinks, guestSection } from "./guest-links.js";
import { MoveProgress } from "./move-progress.js";
import { requireSameBranch } from "./outdated.js";

const DEMO_ACCESS =
  "In this demo, anyone who opens the link becomes a member. The demo server holds the keys, so it can read the pages.";

export function openShare(spaces: OpenSpaces, workspace: Workspace, page: Page): HTMLDialogElement {
  const { membership, space } = workspace;
  const isDemo = membership.info.kind === "demo";
  const dialog = openDialog(
    "share",
    `Share “${page.title}”`,
    copyField("Link to this page", "share-link", linkTo(addressOf(page))),
    element("h3", {}, "Who can read it"),
    element("p", { "data-testid": "readers" }, `${space.readers}. `, isDemo && DEMO_ACCESS),
  );
  if (page.movedTo !== null) return dialog;
  const links = isDemo ? null : new GuestLinks(workspace, page);
  if (links) dialog.append(guestSection(workspace, page, links));
  if (!space.mayWrite) return dialog;
  const destination = links ? otherSpace(spaces, workspace, page, links) : otherWiki(workspace, page);
  dialog.append(moveSection(workspace, page, destination, links));
  return dialog;
}

/** The demo has no `links`, and no server that could erase the original. */
function moveSection(
  workspace: Workspace,
  page: Page,
  destination: Destination,
  links: GuestLinks | null,
): HTMLElement {
  const lanes = workspace.catalog.branch(page.lane).map(({ lane }) => lane);
  const below = lanes.length - 1;
  const children = below === 1 ? "the page below it" : `the ${below} pages below it`;
  const progress = new MoveProgress(workspace, lanes, links !== null);
  const move = action("Move", { class: "plain", "data-testid": "move" }, async () => {
    const check = (): void => requireSameBranch(workspace, page, lanes);
    check();
    progress.say("Sending your latest edits…");
    try {
      await whenSent(workspace, page);
      check();
      const onAnswer = (isAnswered: boolean): void => progress.noteAnswer(isAnswered);
      showMoved(section, await destination.move({ check, onBegun: () => progress.begin(), onAnswer }));
    } finally {
      progress.end();
    }
  });
  const { name } = workspace.space;
  const original = links
    ? `The titles, text, comments and files are then erased from ${name}, except files that other pages use there.`
    : `Today’s title, text, comments and files stay stored in ${name}, where people who join later can get them too.`;
  const section = element(
    "section",
    {},
    element("h3", {}, destination.heading),
    element(
      "p",
      {},
      `Its new readers get this page${below > 0 ? ` and ${children}` : ""}, with the comments, files and history. `,
      `${original} Earlier readers keep what they had exported or copied.`,
    ),
    links && branchLinks(workspace, page, links),
    element("div", { class: "rename" }, destination.field, move),
    destination.hint,
    progress.element,
  );
  return section;
}

/** The rest of the dialog describes the page's old place. */
function showMoved(section: HTMLElement, href: string): void {
  const dialog = section.closest("dialog");
  const link = element("a", { href, "data-testid": "moved" }, "Open it there");
  link.addEventListener("click", () => dialog?.close());
  for (const part of dialog?.querySelectorAll(":scope > :not(header)") ?? []) part.remove();
  dialog?.append(element("p", { role: "status" }, "The page has moved. ", link, "."));
  link.focus();
}

/** Waits until the provider has this browser's edits of the branch, and its files. */
async function whenSent(workspace: Workspace, page: Page): Promise<void> {
  const { catalog, library, index, tree, files } = workspace;
  const remuda = await workspace.remuda;
  for (; ; await remuda.wait(100)) {
    const lanes = catalog.branch(page.lane).map(({ lane }) => lane);
    const parts = [tree, files, ...lanes.filter((lane) => library.isOpen(lane)).map((lane) => workspace.page(lane))];
    if (!navigator.onLine || tree.error) throw new Error("A move needs a connection. Try again when you are online.");
    if (parts.some(({ saveError }) => saveError))
      throw new Error("Some edits or files are not saved. Try again when the badge says Saved.");
    if (parts.every((it) => it.pendingDurable === 0) && !lanes.some((lane) => index.unsent.has(lane))) return;
  }
}
