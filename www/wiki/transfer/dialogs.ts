/** The dialogs of an import: the question about an encoding, and the report. */
import { save } from "../../audit/save.js";
import { element } from "../../shared/dom.js";
import { action, openDialog, submitForm } from "../dialog.js";
import type { Reading } from "./drafts.js";
import { decodeAs, ENCODINGS, foreignLines } from "./encoding.js";
import type { Report } from "./report.js";

const PREVIEW_LENGTH = 600;
const SHOWN_FILES = 200;

/** Returns a function that asks once for each file, or once for all if the person says so. */
export function encodingQuestion(): Reading["askEncoding"] {
  let forAll: string | undefined;
  return (path, bytes, guess) =>
    new Promise((resolve) => {
      if (forAll && decodeAs(forAll, bytes) !== null) return resolve(forAll);
      const options = Object.entries(ENCODINGS).map(
        ([name, label]) => new Option(`${label} (${name})`, name, false, name === guess),
      );
      const select = element("select", { "data-testid": "encoding" }, ...options);
      const preview = element("section", {
        class: "preview sample",
        tabindex: "0",
        "aria-label": "Preview",
        "data-testid": "encoding-preview",
      });
      const repeat = element("input", { type: "checkbox", checked: "" });
      const draw = (): void => {
        preview.textContent = new TextDecoder(select.value).decode(foreignLines(bytes)).slice(0, PREVIEW_LENGTH);
      };
      const accept = (): void => {
        if (repeat.checked) forAll = select.value;
        dialog.close(select.value);
      };
      const dialog = openDialog(
        "encoding",
        "Which text encoding?",
        element("p", {}, `${path} is not UTF-8. Choose the encoding in which the preview reads correctly.`),
        submitForm(
          "Import",
          accept,
          element("label", {}, "Encoding", select),
          preview,
          element("label", { class: "check" }, repeat, "Use it for the other unclear files too"),
        ),
        element("p", { class: "fine" }, "Close this dialog to skip the file."),
      );
      select.addEventListener("change", draw);
      dialog.addEventListener("close", () => resolve(dialog.returnValue || null));
      draw();
      select.focus();
    });
}

export function openReport(summary: string, report: Report): void {
  const { entries } = report;
  const rows = entries
    .slice(0, SHOWN_FILES)
    .map(([path, notes]) =>
      element(
        "li",
        { class: report.failed.has(path) ? "failed" : undefined },
        element("strong", {}, path),
        ...notes.map((note) => element("p", {}, note)),
      ),
    );
  const download = async (): Promise<void> =>
    save("import-report.txt", new Blob([`${summary}\n\n${report}`], { type: "text/plain" }));
  openDialog(
    "report",
    "Import report",
    element("p", {}, summary),
    element("p", {}, action("Save the report", { class: "plain", "data-testid": "save-report" }, download)),
    element("ul", { class: "report-files" }, ...rows),
    entries.length > SHOWN_FILES &&
      element("p", { class: "fine" }, `The saved report also has the other ${entries.length - SHOWN_FILES} files.`),
  );
}
