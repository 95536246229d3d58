/** An open export: its verdict, its contents and its report. The screen, the print and the saved file show one report. */
import type { ExportedDocument, ExportedFile, ExportReport } from "remuda/inspect";
import type { TrustRoot } from "remuda/verify";
import { byTestId, type Child, element, facts, say } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import { entriesView, entryRow, foldedText, longText } from "./export-entries.js";
import { Names } from "./export-names.js";
import type { NamedFile } from "./files.js";
import { button, field } from "./forms.js";
import { Job } from "./job.js";
import type { Progress } from "./protocol.js";
import { save } from "./save.js";
import { drawStory, drawVerdict, saveReport, stem } from "./verdict.js";
import type { WikiPage } from "./wiki-page.js";
import { wikiPageView } from "./wiki-page-view.js";
import { counted, size, TONES } from "./words.js";

export class ExportView {
  readonly job = new Job();
  readonly name: string;

  constructor(
    readonly opened: Opened,
    private readonly open: (opened: Opened) => Promise<void>,
  ) {
    this.name = opened.files.map(({ name }) => name).join(", ");
  }

  async run(root: TrustRoot, again: HTMLElement): Promise<void> {
    const { job } = this;
    const { files, isRecorded = false, isOrdered, sampleKeys } = this.opened;
    const own = { erasureKey: field("trust-erasure"), source: field("trust-source") };
    const trust = { ...root, ...(sampleKeys ? { source: "The sample" } : own) };
    byTestId("progress").hidden = false;
    say(byTestId("progress-title"), `Auditing: ${this.name}`);
    const latest = isOrdered ? files.length - 1 : await job.ask("latest", { files: files.map(({ blob }) => blob) });
    const audited = files[latest] as NamedFile;
    const earlier = files.filter((other) => other !== audited);
    const { name, blob: file } = audited;
    const answer = await job.ask(
      "export",
      { file: toFile(audited), earlier: earlier.map(toFile), trust },
      drawProgress,
    );
    const { report, contents, pages } = answer;
    const names = new Names(answer.names);
    const { result, documents } = report;
    const entries = await entriesView(job, names, `${stem(name)}-${result}.csv`);
    const scope = report.checked.slice(0, 2).map(([label, value]) => `${label}: ${value}.`);
    drawVerdict({
      name: earlier.length > 0 ? `${name}, with ${counted(earlier.length, "other file")}` : name,
      tone: TONES[result],
      title: report.headline,
      lead: [...(result === "verified" ? scope : report.problems), ...report.notices].join(" "),
      data: { result, family: "export" },
      actions: [
        again,
        ...earlierButton((chosen) =>
          this.open({ ...this.opened, files: [...earlier, ...chosen, audited], isOrdered: true }),
        ),
        button("print-report", "Print the report", () => print()),
        saveReport(name, report),
        isRecorded && button("save-export", "Save the export", () => save(name, file)),
      ],
    });
    const warning = (): Child =>
      result !== "verified" && element("p", { class: "unverified" }, "This audit has not passed.");
    const list = (rows: HTMLElement[]): HTMLElement => element("ol", { class: "entries" }, ...rows);
    const attached = report.files.map((it) => fileRow(it, contents.get(it.hash), names));
    const labels = new Map(Object.entries(report.labels));
    // Documents without text hold an application's own data.
    const texts = [...documents]
      .sort((a, b) => Number(!a.text) - Number(!b.text))
      .map((it) => documentRow(it, pages.get(it.lane), names, labels));
    const erased = report.comparisons.flatMap((it) => it.erased).map((entry) => entryRow(entry, names));
    const origin = element(
      "p",
      { class: "fine" },
      "These entries have the numbers and the texts of their earlier files.",
    );
    const parts = [
      erased.length > 0 && section("erased-since", "Erased since the earlier file", warning(), origin, list(erased)),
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

const toFile = ({ name, blob }: NamedFile): File => new File([blob], name);

function drawProgress({ bytes, totalBytes, items }: Progress): void {
  byTestId<HTMLProgressElement>("progress-bar").value = bytes / totalBytes;
  say(byTestId("progress-text"), `${size(bytes)} of ${size(totalBytes)} · ${counted(items, "entry", "entries")}`);
}

const section = (id: string, title: string, ...children: Child[]): HTMLElement =>
  element("section", { id, class: "panel", "data-testid": id }, element("h2", {}, title), ...children);

function earlierButton(compare: (earlier: NamedFile[]) => unknown): HTMLElement[] {
  const input = element("input", {
    hidden: "",
    type: "file",
    multiple: "",
    "data-testid": "earlier-file",
  });
  input.addEventListener("change", () => compare([...(input.files ?? [])].map((blob) => ({ name: blob.name, blob }))));
  return [button("compare-earlier", "Compare with an earlier file", () => input.click()), input];
}

function documentRow(
  { lane, title, editors, text, data, notices = [] }: ExportedDocument,
  page: WikiPage | undefined,
  names: Names,
  labels: Map<string, string>,
): HTMLElement {
  return element(
    "li",
    {},
    element(
      "p",
      { class: "entry-head" },
      names.labelled(lane, title),
      editors.length > 0 ? "Edited by" : "No verified editor",
      ...editors.map((id) => names.labelled(id, labels.get(id))),
    ),
    ...notices.map((notice) => element("p", { class: "unverified" }, notice)),
    ...(page ? [wikiPageView(page)] : longText(text)),
    data !== "{}" && foldedText("Show its other data, as it is stored", data),
  );
}

function fileRow(file: ExportedFile, content: Blob | undefined, names: Names): HTMLElement {
  const absence = file.erasedAt ? "erased by the owner" : "missing or unreadable";
  const state = `${size(file.size)}, ${file.isVerified ? "matches its digest" : absence}`;
  const download = content ? button("save-attachment", "Save", () => save(file.name, content)) : null;
  return element("li", { class: "entry-head" }, names.labelled(file.name, undefined), state, download);
}

function reportView({ checked, erasures, proven, notProven }: ExportReport): HTMLElement {
  const list = (title: string, lines: string[]): Child[] =>
    lines.length === 0
      ? []
      : [element("h3", {}, title), element("ul", {}, ...lines.map((line) => element("li", {}, line)))];
  return section(
    "report",
    "Audit report",
    facts(checked),
    ...list("Erased", erasures),
    ...list("Proven", proven),
    ...list("Not proven", notProven),
  );
}
