/** The dialogs in which an owner deletes an archived page or a file for good. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { action, confirmAction, openDialog, redraw } from "../dialog.js";
import type { FileName } from "../files/address.js";
import { download } from "../files/dialogs.js";
import { imageExtension } from "../files/image-types.js";
import { filesOfPage } from "../sharing/page-files.js";
import type { Workspace } from "../workspace.js";

export const FOR_GOOD = "This cannot be undone. Earlier backups and exports keep their copies.";
const KILOBYTES = new Intl.NumberFormat(undefined, { style: "unit", unit: "kilobyte" });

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

/** Only pages name files, so the files that the open page has never had are listed by their type and size. */
export function openFiles(workspace: Workspace, page: Page | null): void {
  const { files, membership, space } = workspace;
  const named = page ? filesOfPage(workspace.page(page.lane).doc) : [];
  const ofPage = element("ul", { class: "people", "data-testid": "page-files" });
  const others = element("ul", { class: "people", "data-testid": "other-files" });
  const row = (file: FileName, size: number): HTMLElement => {
    const { id, name } = file;
    const consequence = `It goes for everybody. Every page and version in ${space.name} that has it will show it as deleted.`;
    const remove = async (): Promise<void> =>
      confirmAction(`Delete ${name} for good?`, `${consequence} ${FOR_GOOD}`, "Delete for good", async () => {
        await saveTree(workspace);
        await membership.change((service) => service.deleteFile(space.id, id));
      });
    const details = element("small", {}, KILOBYTES.format(Math.ceil(size / 1000)));
    return element(
      "li",
      {},
      element("div", {}, element("strong", { dir: "auto" }, name), details),
      action("Save a copy", { class: "plain", "aria-label": `Save a copy of ${name}` }, () => download(files, file)),
      action("Delete", { class: "plain", "aria-label": `Delete ${name}`, "data-testid": "delete-file" }, remove),
    );
  };
  const drawList = (list: HTMLElement, rows: HTMLElement[]): void =>
    redraw(list, ...rows, rows.length === 0 && element("li", { class: "fine" }, "None."));
  const draw = (): void => {
    const { references } = files;
    const uploaded = named.filter(({ id }) => references.has(id));
    const rest = [...references].filter(([id]) => !named.some((file) => file.id === id));
    const nameOf = (id: string, type = ""): string => `${id.slice(0, 8)}.${imageExtension(type) ?? "bin"}`;
    drawList(
      ofPage,
      uploaded.map((file) => row(file, references.get(file.id)?.size ?? 0)),
    );
    drawList(
      others,
      rest.map(([id, { type, size }]) => row({ id, name: nameOf(id, type) }, size)),
    );
  };
  const dialog = openDialog(
    "files",
    `Files in ${space.name}`,
    element(
      "p",
      {},
      "Removing a file from a page does not delete it. Members can still get it until you delete it here.",
    ),
    ...(page ? [element("h3", {}, "In this page and its history"), ofPage] : []),
    element("h3", {}, page ? "Other files" : "All files"),
    others,
  );
  files.addEventListener("available", draw);
  dialog.addEventListener("close", () => files.removeEventListener("available", draw));
  draw();
}
