/** The menu's import and export commands, with their progress and result. This module loads on first use. */
import { save } from "../../audit/save.js";
import { counted } from "../../audit/words.js";
import { element, grouped } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { commentsOf } from "../comments/threads.js";
import { changeAddresses } from "../content/addresses.js";
import { action } from "../dialog.js";
import { filesIn, parseFileAddress } from "../files/address.js";
import { toDataUrl } from "../files/data-url.js";
import { whyUnreadable } from "../files/dialogs.js";
import type { ImportedPages } from "../imported-pages.js";
import { writeMarkdown } from "../markdown/write.js";
import { messageOf, showNote } from "../note.js";
import { contentOf } from "../text.js";
import type { Workspace } from "../workspace.js";
import { catchUp } from "./catch-up.js";
import { encodingQuestion, openReport } from "./dialogs.js";
import { type Export, exportWiki } from "./export.js";
import { type ImportTarget, importWiki } from "./import.js";
import { guardImport } from "./interruption.js";
import { MANIFEST } from "./manifest.js";
import { PageReader } from "./page-reader.js";
import { fileName } from "./paths.js";
import { Report } from "./report.js";

const PROGRESS_MS = 250;
const PATIENCE_MS = 15_000;
const NAMED_FAILURES = 3;

type Topic = "import" | "export";

function progress(topic: Topic): (step: string, done: number, all: number) => void {
  let dueMs = 0;
  return (step, done, all) => {
    if (performance.now() < dueMs && done < all) return;
    dueMs = performance.now() + PROGRESS_MS;
    const bar = element("progress", { value: String(done), max: String(all), "aria-label": step });
    showNote(topic, `${step} page ${grouped(done)} of ${grouped(all)}…`, bar);
  };
}

function showResult(topic: Topic, text: string, more: HTMLElement | false = false): void {
  const dismiss = action("Dismiss", { class: "plain" }, async () => showNote(topic));
  showNote(topic, text, element("span", { class: "buttons" }, more, dismiss));
}

/** `open` shows the first new page, while the others are still being added. */
export async function importFiles(
  workspace: Workspace,
  imported: ImportedPages,
  files: File[],
  open: (lane: string) => void,
): Promise<void> {
  const report = new Report();
  const sentences: string[] = [];
  const target = (onAdding: (pages: number) => Promise<unknown>): ImportTarget => ({
    files: workspace.files,
    newLane: () => workspace.newLane(),
    async addPages(pages) {
      await onAdding(pages.length);
      await imported.add(pages);
    },
  });
  showNote("import", "Opening the files…");
  try {
    const options = { report, askEncoding: encodingQuestion(), onProgress: progress("import") };
    const count = await guardImport(workspace.membership.parameters.database, (onAdding) =>
      importWiki(target(onAdding), files, { ...options, onFirstPage: open }),
    );
    sentences.push(count > 0 ? `Imported ${counted(count, "page")}.` : "No page was imported.");
  } catch (error) {
    sentences.push(`The import stopped. ${messageOf(error)}`);
  }
  const failed = [...report.failed];
  const names = failed.length > NAMED_FAILURES ? counted(failed.length, "file") : failed.join(", ");
  if (failed.length > 0) sentences.push(`Could not import ${names}.`);
  if (report.notes.size > failed.length)
    sentences.push(`The report has notes on ${counted(report.notes.size - failed.length, "file")}.`);
  const summary = sentences.join(" ");
  const attributes = { class: "plain", "data-testid": "import-report" };
  const show = action("Show the report", attributes, async () => openReport(summary, report));
  showResult("import", summary, report.notes.size > 0 && show);
}

export async function exportAll(workspace: Workspace): Promise<void> {
  const { catalog, files, space, tree } = workspace;
  showNote("export", "Fetching the latest edits…");
  let reader: PageReader | undefined;
  try {
    const patienceMs = (await workspace.remuda).status.connection === "open" ? PATIENCE_MS : 0;
    const isTreeBehind = (await catchUp([tree], patienceMs)).length > 0;
    reader = new PageReader(workspace, catalog.outline({ withArchived: true }), patienceMs);
    const [title, show, count] = [space.name, progress("export"), counted(catalog.size, "page")];
    const source = { catalog, files, read: reader.read };
    const { zip, missing } = await exportWiki(source, title, (done, all) => show("Exporting", done, all));
    save(`${fileName(title)} ${new Date().toISOString().slice(0, 10)}.zip`, zip);
    const caveat = " This device is not up to date, so text may be missing. Export again when the badge says Saved.";
    showResult("export", `Exported ${count}.${isTreeBehind || reader.isBehind ? caveat : ""}${missingFiles(missing)}`);
  } catch (error) {
    showResult("export", `Nothing was exported. ${messageOf(error)}`);
  } finally {
    reader?.release();
  }
}

function missingFiles(missing: Export["missing"]): string {
  const [first] = missing;
  return first
    ? ` The zip lacks ${counted(missing.length, "file")}, such as ${first.label}. ${whyUnreadable(first.error)}`
    : "";
}

/** Saves one Markdown file that holds its images. A page with comments, attachments or an unreadable image gives a zip. */
export async function exportPage(workspace: Workspace, page: Page): Promise<void> {
  const { files } = workspace;
  const doc = workspace.read(page.lane);
  const [{ title }, content] = [page, contentOf(doc)];
  const image = async (src: string): Promise<string> => {
    const file = parseFileAddress(src);
    return file
      ? files.read(file.id).then(
          (blob) => toDataUrl(blob, file.name),
          () => src,
        )
      : src;
  };
  await changeAddresses(content, { link: (href) => href, image });
  if (filesIn(content).length === 0 && commentsOf(doc).length === 0)
    return save(`${fileName(title)}.md`, new Blob([writeMarkdown(title, content)], { type: "text/markdown" }));
  const catalog = { outline: () => [{ ...page, parent: null }] };
  const { zip, missing } = await exportWiki({ catalog, files, read: () => doc }, title);
  save(`${fileName(title)}.zip`, zip);
  const threads =
    commentsOf(doc).length > 0 ? ` Its comments are in ${MANIFEST}, and return if you import the zip.` : "";
  if (threads || missing.length > 0) showResult("export", `Exported the page.${threads}${missingFiles(missing)}`);
}
