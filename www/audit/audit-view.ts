/** Open files: their verdict, and the details of one of them at a time. */
import type { Outline } from "remuda/inspect";
import type { AuditFinding, AuditResult, JointReport, SnapshotTrustRoot, SplitView, TrustRoot } from "remuda/verify";
import { byTestId, element, grouped, say } from "../shared/dom.js";
import { groupHistories, receiptChains } from "./chains.js";
import type { NamedFile } from "./files.js";
import { findings } from "./findings.js";
import { button } from "./forms.js";
import { Standings } from "./history.js";
import { itemsList } from "./items-list.js";
import { Job } from "./job.js";
import { LaneMap } from "./lane-map.js";
import { reportFailure } from "./notice.js";
import type { Judged, Progress, ShownItem } from "./protocol.js";
import { saveRecording } from "./recordings.js";
import { save } from "./save.js";
import { side } from "./side.js";
import { snapshots } from "./snapshots.js";
import { timeline } from "./timeline.js";
import { fileList, splitViews } from "./together.js";
import { drawStory, drawVerdict, saveReport, stem } from "./verdict.js";
import { duration, jointWords, records, size, type VerdictWords, verdictWords } from "./words.js";

export interface Opened {
  files: readonly NamedFile[];
  isRecorded?: boolean;
  /** The last file is the export to audit. Otherwise the dates in the files decide. */
  isOrdered?: boolean;
  /** The keys of a sample, which replace the page's trust root. */
  sampleKeys?: SnapshotTrustRoot;
  /** A violation that the live client saw. The files may not show it. */
  fault?: VerdictWords | undefined;
  /** Adds to the verdict how much the files cover. */
  scope?: (words: VerdictWords, trust: TrustRoot) => VerdictWords;
  /** The result if the files are verified. They may cover less than was asked for. */
  bestResult?: AuditResult;
}

export class AuditView {
  readonly job = new Job();
  readonly name: string;
  readonly #names: string[];

  constructor(readonly opened: Opened) {
    this.#names = opened.files.map(({ name }) => name);
    this.name = this.#names.length === 1 ? this.#names.join() : `${this.#names.length} files`;
  }

  async run(trust: TrustRoot, again: HTMLElement): Promise<void> {
    const { files, isRecorded, fault, bestResult = "verified", scope = (words) => words } = this.opened;
    const { joint, judged, elapsedMs } = await this.job.ask(
      "judge",
      { files: files.map(({ blob }) => blob), trust },
      this.#progress("Auditing"),
    );
    const worst = Math.max(
      0,
      joint.files.findIndex(({ result }) => result === joint.result),
    );
    const { report, family } = judged[worst] as Judged;
    const isSingle = files.length === 1;
    const own = verdictWords(report, family);
    const words = isSingle ? own : jointWords(joint, own, this.#names[worst] ?? "");
    const sum = (count: (file: Judged["report"]) => number): string =>
      grouped(joint.files.reduce((total, file) => total + count({ ...file, ...file.readable }), 0));
    const figures: [string, string, string][] = [
      ["Items", sum(({ items }) => items), "items-count"],
      ["Records proven", `${sum((file) => records(file).proven)} of ${sum((file) => file.records)}`, "records-count"],
      ["Signatures checked", sum(({ signatures }) => signatures), "signatures-count"],
      ["Judged in", duration(elapsedMs), "elapsed"],
    ];
    const shown = scope(fault && joint.result !== "violations" ? fault : words, trust);
    const result = fault ? "violations" : joint.result === "verified" ? bestResult : joint.result;
    const ofFiles = isSingle
      ? report
      : { ...joint, files: joint.files.map((file, index) => ({ name: this.#names[index], ...file })) };
    // The files do not show that a recording was stopped, or that a live check failed.
    const ofPage = shown !== words && { result, headline: shown.title, explanation: shown.lead };
    const verdict = fault ? "violations" : ofFiles.verdict;
    drawVerdict({
      ...shown,
      name: this.name,
      data: { verdict: joint.verdict, result, family },
      actions: [
        again,
        saveReport(this.name, { ...ofFiles, verdict, ...ofPage }),
        isRecorded === true && button("save-recording", "Save the recording", () => saveRecording(files)),
      ],
      figures: figures.filter(([, , id]) => family === "audit" || id !== "records-count"),
    });
    await this.#show(joint, judged, worst);
  }

  readonly #item = (item: number): Promise<ShownItem | null> => this.job.ask("item", { item });

  async #show(joint: JointReport, all: readonly Judged[], index: number): Promise<void> {
    const judged = all[index] as Judged;
    // The worker holds one file's outline, so nothing may ask about another while it changes.
    byTestId("story").replaceChildren(element("div", { class: "panel ghost", "aria-hidden": "true" }));
    byTestId("side").replaceChildren(...side(judged, null));
    const outline =
      judged.family === "audit"
        ? await this.job.ask("outline", { index }, this.#progress("Drawing what is in it"))
        : null;
    const report = judged.report.readable ?? judged.report;
    const isRead = outline !== null && report.verdict !== "undecodable";
    const standings = new Standings(report, outline?.firstEnd ?? null);
    const saveFork = (fork: SplitView, number: number): Promise<void> =>
      this.job
        .ask("evidence", { fork })
        .then(
          (file) => save(`${stem(this.name)}-evidence-${number + 1}.audit`, file),
          reportFailure("The evidence was not saved"),
        );
    const parts = [
      joint.forks.length > 0 && splitViews(joint, this.#names, saveFork),
      all.length > 1 && fileList(joint, this.#names, index, (other) => this.#show(joint, all, other)),
      ...findings(judged, isRead, {
        item: this.#item,
        saveEvidence: (fork, number) => saveFork({ ...fork, files: [index, index] }, number),
      }),
      ...(isRead ? this.#pictures(outline, report.findings, standings) : []),
      outline &&
        itemsList(outline, standings, {
          item: this.#item,
          rows: (first, count) => this.job.ask("items", { first, count }),
        }),
    ];
    drawStory(
      parts.filter((part) => part instanceof HTMLElement),
      side(judged, outline),
    );
  }

  #pictures(outline: Outline, found: AuditFinding[], standings: Standings): (HTMLElement | null)[] {
    const map = LaneMap.of(outline, standings, this.#item);
    const choose = (item: number): void => {
      void map?.show(item);
      map?.element.scrollIntoView({ block: "nearest" });
    };
    return [
      timeline(outline, standings, choose),
      map?.element ?? null,
      receiptChains(outline, standings),
      groupHistories(outline, standings),
      snapshots(outline, found),
    ];
  }

  /** Shows the progress panel, and returns the function that updates it. */
  #progress(what: string): (progress: Progress) => void {
    const [where, bar] = [byTestId("progress"), byTestId<HTMLProgressElement>("progress-bar")];
    const draw = ({ bytes, totalBytes, items, declaredItems }: Progress): void => {
      where.dataset.bytes = String(bytes);
      bar.value = totalBytes ? bytes / totalBytes : items / (declaredItems || 1);
      say(
        byTestId("progress-text"),
        `${size(bytes)}${totalBytes ? ` of ${size(totalBytes)}` : ""} · ${grouped(items)}${declaredItems ? ` of ${grouped(declaredItems)}` : ""} items`,
      );
    };
    where.hidden = false;
    say(byTestId("progress-title"), `${what}: ${this.name}`);
    draw({ bytes: 0, totalBytes: 0, items: 0, declaredItems: null });
    return draw;
  }
}
