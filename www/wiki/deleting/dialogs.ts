/** The dialogs in which an owner deletes an archived page or a file for good. */
import type { FileReference } from "remuda/files";
import { element, say } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, confirmAction, openDialog, redraw } from "../dialog.js";
import { download } from "../files/dialogs.js";
import { imageExtension } from "../files/image-types.js";
import { messageOf } from "../note.js";
import type { Workspace } from "../workspace.js";
import { type FileUse, FileUses } from "./file-uses.js";

export const FOR_GOOD = "This cannot be undone. Earlier backups and exports keep their copies.";
const KILOBYTES = new Intl.NumberFormat(undefined, { style: "unit", unit: "kilobyte" });
const CAVEATS: Record<FileUses["state"], string> = {
  reading: "Reading the pages…",
  behind: "This device is not up to date, so more pages may use these files.",
  read: "",
};

/** The server decides from the saved tree, which must have this member's last changes. */
async function saveTree({ tree }: Workspace): Promise<void> {
  if (tree.remuda?.status.connection !== "open") throw new Error("You are offline. Try again when you are connected.");
  await tree.whenDurable();
}

export function askToDeletePage(workspace: Workspace, page: Page): void {
  const { catalog, membership, space } = workspace;
  const below = catalog.branch(page.lane).length - 1;
  const subject =
    below === 0 ? "The page goes" : `The page and ${below === 1 ? "the page" : `the ${below} pages`} below it go`;
  const consequence = `${subject} for everybody, with all comments, history, guest links and the files that no other page uses.`;
  confirmAction(`Delete “${page.title}” for good?`, `${consequence} ${FOR_GOOD}`, "Delete for good", async () => {
    await saveTree(workspace);
    await membership.change((service) => service.deletePage(space.id, page.lane));
  });
}

export function openFiles(workspace: Workspace, page: Page | null): void {
  const { files, membership, space } = workspace;
  const open = new AbortController();
  const uses = new FileUses(workspace);
  const ofPage = element("ul", { class: "people", "data-testid": "page-files" });
  const others = element("ul", { class: "people", "data-testid": "other-files" });
  const caveat = element("p", { class: "fine", role: "status", "data-testid": "files-caveat" });
  const row = ([id, { type = "", size }]: [string, FileReference]): HTMLElement => {
    const used = uses.of(id);
    const name = used[0]?.name ?? `Unnamed file.${imageExtension(type) ?? "bin"}`;
    const remove = async (): Promise<void> => {
      const consequence = `It goes for everybody. Every page and version in ${space.name} that has it will show it as deleted.`;
      confirmAction(`Delete ${name} for good?`, `${consequence} ${FOR_GOOD}`, "Delete for good", async () => {
        await saveTree(workspace);
        await membership.change((service) => service.deleteFile(space.id, id));
      });
    };
    const unused = uses.state === "read" ? "No page uses it." : "No page on this device uses it.";
    const places = used.length > 0 ? `In ${used.map((use) => describeUse(use, name)).join(", ")}` : unused;
    const details = element("small", { dir: "auto" }, `${KILOBYTES.format(Math.ceil(size / 1000))} · ${places}`);
    const save = (): Promise<void> => download(files, { id, name });
    return element(
      "li",
      {},
      element("div", {}, element("strong", { dir: "auto" }, name), details),
      action("Save a copy", { class: "plain", "aria-label": `Save a copy of ${name}` }, save),
      action("Delete", { class: "plain", "aria-label": `Delete ${name}`, "data-testid": "delete-file" }, remove),
    );
  };
  const drawList = (list: HTMLElement, rows: HTMLElement[]): void =>
    redraw(list, ...rows, rows.length === 0 && element("li", { class: "fine" }, "None."));
  const draw = (): void => {
    say(caveat, CAVEATS[uses.state]);
    // Until every page is read, a file would seem to have fewer pages than it has.
    if (uses.state === "reading") return;
    const listed = [...files.references];
    const isInPage = ([id]: [string, FileReference]): boolean => uses.of(id).some(({ lane }) => lane === page?.lane);
    drawList(ofPage, listed.filter(isInPage).map(row));
    drawList(others, listed.filter((file) => !isInPage(file)).map(row));
  };
  const dialog = openDialog(
    "files",
    `Files in ${space.name}`,
    element(
      "p",
      {},
      "Removing a file from a page does not delete it. Members can still get it until you delete it here.",
    ),
    caveat,
    ...(page ? [element("h3", {}, "In this page and its history"), ofPage] : []),
    element("h3", {}, page ? "Other files" : "All files"),
    others,
  );
  dialog.addEventListener("close", () => open.abort());
  files.addEventListener("available", draw, { signal: open.signal });
  uses.addEventListener("change", draw);
  uses.follow(open.signal).catch((error: unknown) => say(caveat, `The pages could not be read. ${messageOf(error)}`));
  draw();
}

function describeUse({ title, name, isInText }: FileUse, shownName: string): string {
  const notes = [name !== shownName && `as ${name}`, !isInText && "history only"].filter(Boolean);
  return `“${title}”${notes.length > 0 ? ` (${notes.join(", ")})` : ""}`;
}
