/** Downloading a file, and the list of files that wait for their upload. */
import { RemudaError } from "remuda";
import { save } from "../../audit/save.js";
import { element } from "../../shared/dom.js";
import { action, confirmAction, openDialog } from "../dialog.js";
import { messageOf } from "../note.js";
import { safeFileName } from "../transfer/paths.js";
import type { FileName } from "./address.js";
import type { FileSource } from "./file-index.js";
import type { FileStore, Upload } from "./file-store.js";

const READ_FAILURES: Record<string, string> = {
  "client/file-unreachable": "This device has no copy, and the provider cannot be reached.",
  "client/file-not-found": "The provider no longer has it. It returns when a member who has a copy opens the wiki.",
};

export const whyUnreadable = (error: unknown): string =>
  (RemudaError.is(error) && READ_FAILURES[error.code]) || messageOf(error);

/** The browser gets no media type, so it saves the file and never shows it. */
export async function download(files: FileSource, { id, name }: FileName): Promise<void> {
  const content = await files.read(id).catch((cause: unknown) => {
    throw new Error(`${name} cannot be downloaded. ${whyUnreadable(cause)}`, { cause });
  });
  save(safeFileName(name), new Blob([content], { type: "application/octet-stream" }));
}

export function openUploads(files: FileStore): void {
  const row = (upload: Upload): HTMLElement => {
    const { id, name } = upload;
    const discard = async (): Promise<void> =>
      confirmAction(
        `Discard ${name}?`,
        "The pages that have this file will show it as missing.",
        "Discard",
        async () => {
          await files.discard(id);
          item.remove();
        },
      );
    const item = element(
      "li",
      {},
      element("div", {}, element("strong", {}, name)),
      action("Save a copy", { class: "plain", "aria-label": `Save a copy of ${name}` }, () => download(files, upload)),
      action("Discard", { class: "plain", "aria-label": `Discard ${name}` }, discard),
    );
    return item;
  };
  openDialog(
    "uploads",
    "Files that are not uploaded",
    element("p", {}, "Only this device has these files. The wiki keeps trying to upload them."),
    element("ul", { class: "people" }, ...files.uploads.map(row)),
  );
}
