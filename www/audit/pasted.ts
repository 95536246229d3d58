/** Shows the result for one pasted receipt, lane proof or snapshot anchor. */
import { HEADLINES, type ObjectReport } from "remuda/verify";
import { type Child, digest, facts } from "../shared/dom.js";
import { ofSample } from "./sample-keys.js";
import { listPanel, panel, subjectPanel } from "./side.js";
import { drawStory, drawVerdict, saveReport } from "./verdict.js";
import { counted, findingWords, TONES } from "./words.js";

function lead({ result, findings, trust, not_checked: [missing], lanes, snapshot }: ObjectReport): string {
  if (findings[0]) return `${findingWords(findings[0])} Anyone who handled this text could have caused that.`;
  if (result !== "verified") return trust.errors[0] ?? `Not checked: ${missing}.`;
  if (snapshot)
    return "Your application key signed the manifest, and it is bound to a receipt that your provider signed.";
  return lanes.length > 0
    ? "Your provider signed the checkpoint, and every lane proof folds into its root."
    : "Your provider signed exactly this object.";
}

export function drawPasted(report: ObjectReport, again: HTMLElement, isSample: boolean): void {
  const { result, receipt, lanes, snapshot } = report;
  const name = `Pasted ${snapshot ? "snapshot anchor" : lanes.length > 0 ? "lane proof" : receipt.kind.replaceAll("-", " ")}`;
  const words = { tone: TONES[result], title: HEADLINES[result], lead: lead(report) };
  drawVerdict({
    ...(isSample ? ofSample(words) : words),
    name,
    data: { result },
    actions: [again, saveReport(name, report)],
  });
  const rows: [string, Child | Child[]][] = [
    ["Signed object", [`${receipt.kind} `, digest(receipt.digest)]],
    ["Chain height", receipt.height],
  ];
  if (receipt.epoch) rows.push(["Epoch", receipt.epoch]);
  if (receipt.first) rows.push(["Sequences", `${receipt.first} to ${receipt.last}`]);
  if (receipt.lane) rows.push(["Lane", digest(receipt.lane)], ["Payload hash", digest(receipt.payload_hash)]);
  for (const { lane, records } of lanes) rows.push(["Lane", [digest(lane), ` ${counted(records, "record")}`]]);
  if (snapshot)
    rows.push(
      ["Snapshot of", snapshot.lane ? digest(snapshot.lane) : "the stream"],
      ["Snapshot hash", digest(snapshot.hash)],
    );
  drawStory(
    [
      panel("object", result === "verified" ? "What it says" : "What it claims", facts(rows)),
      listPanel("not-checked", "What was not checked", report.not_checked),
    ],
    [subjectPanel(report)],
  );
}
