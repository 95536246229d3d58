/** An open export: its verdict, its contents and its report. The screen, the print and the saved file show one report. */
import type { ExportedDocument, ExportedFile, ExportReport } from "remuda/inspect";
import type { TrustRoot } from "remuda/verify";
import { byTestId, type Child, element, facts, say } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import { entriesView, foldedText, labelled, longText } from "./export-entries.js";
import { button, field } from "./forms.js";
import { Job } from "./job.js";
import type { Progress } from "./protocol.js";
import { save } from "./save.js";
import { drawStory, drawVerdict, saveReport, stem } from "./verdict.js";
import { counted, size, TONES } from "./words.js";

export class ExportView {
  readonly job = new Job();
  readonly name: string;

  constructor(readonly opened: Opened) {
    this.name = opened.files.map(({ name }) => name).join(", ");
  }

  async run(root: TrustRoot, again: HTMLElement): Promise<void> {
    const [{ name, job }, { files, isRecorded = false }] = [this, this.opened];
    const file = files[0]?.blob;
    if (!file || files.length > 1) throw new Error("open an export alone, without other files.");
    const trust = { ...root, authority: field("trust-authority"), source: field("trust-source") };
    byTestId("progress").hidden = false;
    say(byTestId("progress-title"), `Auditing: ${name}`);
    const { report, contents } = await job.ask("export", { file, trust }, drawProgress);
    const { result, documents } = report;
    const entries = await entriesView(job, `${stem(name)}-${result}.csv`);
    const scope = report.checked.slice(0, 2).map(([label, value]) => `${label}: ${value}.`);
    drawVerdict({
      name,
      tone: TONES[result],
      title: report.headline,
      lead: (result === "verified" ? scope : report.problems).join(" "),
      data: { result, family: "export" },
      actions: [
        again,
        button("print-report", "Print the report", () => print()),
        saveReport(name, report),
        isRecorded && button("save-export", "Save the export", () => save(name, file)),
      ],
    });
    const warning = (): Child =>
      result !== "verified" && element("p", { class: "unverified" }, "This export is not verified.");
    const list = (rows: HTMLElement[]): HTMLElement => element("ol", { class: "entries" }, ...rows);
    const attached = report.files.map((it) => fileRow(it, contents.get(it.hash)));
    const labels = new Map(Object.entries(report.labels));
    // Documents without text hold an application's own data.
    const texts = [...documents].sort((a, b) => Number(!a.text) - Number(!b.text)).map((it) => documentRow(it, labels));
    const parts = [
      texts.length > 0 && section("documents", "Documents", warning(), list(texts)),
      section("entries", "Entries", warning(), ...entries),
      attached.length > 0 && section("attachments", "Attached files", warning(), list(attached)),
      reportView(report),
    ];
    drawStory(
      parts.filter((part) => part !== false),
      [],
    );
  }
}

function drawProgress({ bytes, totalBytes, items }: Progress): void {
  byTestId<HTMLProgressElement>("progress-bar").value = bytes / totalBytes;
  say(byTestId("progress-text"), `${size(bytes)} of ${size(totalBytes)} · ${counted(items, "entry", "entries")}`);
}

const section = (id: string, title: string, ...children: Child[]): HTMLElement =>
  element("section", { id, class: "panel", "data-testid": id }, element("h2", {}, title), ...children);

function documentRow(
  { lane, title, editors, text, data, isWhole }: ExportedDocument,
  labels: Map<string, string>,
): HTMLElement {
  const names = editors.map((id) => labelled(id, labels.get(id)));
  return element(
    "li",
    {},
    element(
      "p",
      { class: "entry-head" },
      labelled(lane, title),
      names.length > 0 ? "Edited by" : "No verified editor",
      ...names,
    ),
    !isWhole &&
      element("p", { class: "unverified" }, "The export may lack edits of this document, so its text can be partial."),
    ...longText(text),
    data !== "{}" && foldedText("Show its other data", data),
  );
}

function fileRow(file: ExportedFile, content: Blob | undefined): HTMLElement {
  const state = `${size(file.size)}, ${file.isVerified ? "matches its digest" : "missing or unreadable"}`;
  const download = content ? button("save-attachment", "Save", () => save(file.name, content)) : null;
  return element("li", { class: "entry-head" }, element("strong", { dir: "auto" }, file.name), state, download);
}

function reportView({ checked, proven, notProven }: ExportReport): HTMLElement {
  const list = (title: string, lines: string[]): Child[] =>
    lines.length === 0
      ? []
      : [element("h3", {}, title), element("ul", {}, ...lines.map((line) => element("li", {}, line)))];
  return section("report", "Audit report", facts(checked), ...list("Proven", proven), ...list("Not proven", notProven));
}
