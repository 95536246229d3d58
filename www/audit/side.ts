/** Beside the story: what was proven for each subscription, what was not checked, and what the file is of. */
import type { Outline } from "remuda/inspect";
import type { AuditAssessment } from "remuda/verify";
import { type Child, digest, element, facts, grouped } from "../shared/dom.js";
import type { Judged } from "./protocol.js";
import { plain, records } from "./words.js";

/** How many subscriptions and reads are listed. */
const SHOWN = 12;

const MODES = { none: "no checkpoint proofs asked for", scoped: "proofs of its lanes", full: "every record of every batch" };

export function panel(id: string, title: string, ...children: (HTMLElement | string | false)[]): HTMLElement {
  return element("section", { id, class: "panel", "aria-labelledby": `${id}-title`, "data-testid": id }, element("h2", { id: `${id}-title` }, title), ...children);
}

function proven({ report }: Judged): HTMLElement | false {
  if (report.assurance.length === 0) return false;
  const { proven: all, unproven } = records(report);
  const rows = report.assurance.slice(0, SHOWN).map(({ subscription, mode, verified, unverified }) => {
    const total = verified + unverified;
    const meter = element("meter", { min: "0", max: String(Math.max(total, 1)), value: String(verified), "aria-label": `${verified} of ${total} records proven` });
    return element(
      "li",
      { "data-testid": "assurance", "data-verified": String(verified), "data-unverified": String(unverified) },
      element("div", { class: "assured" }, digest(subscription), element("strong", {}, `${grouped(verified)} of ${grouped(total)}`)),
      meter,
      element("small", {}, MODES[mode]),
    );
  });
  return panel(
    "proven",
    "What is proven",
    element("p", { class: "fine" }, provenWords(all, unproven)),
    element("ol", { class: "assurance" }, ...rows),
    report.assurance.length > SHOWN && element("p", { class: "fine" }, `${grouped(report.assurance.length - SHOWN)} more subscriptions are in the saved report.`),
  );
}

function provenWords(proven: number, unproven: number): string {
  if (unproven > 0) {
    const not = unproven === 1 ? "is not, or belongs to no subscription" : "are not, or belong to no subscription";
    return `${grouped(proven)} ${proven === 1 ? "record is" : "records are"}; ${grouped(unproven)} ${not}.`;
  }
  return proven > 0 ? "Every record in this file." : "There is no record in this file.";
}

export function listPanel(id: string, title: string, items: readonly string[]): HTMLElement {
  return panel(id, title, element("ul", { class: "unchecked" }, ...items.map((text) => element("li", {}, text))));
}

function notChecked({ report: { verdict, readable, not_checked: items } }: Judged): HTMLElement {
  const unread = readable ? ["anything after the damage", ...readable.not_checked] : ["anything: the file cannot be read"];
  return listPanel("not-checked", "What was not checked", verdict === "undecodable" ? unread : items);
}

/** Ids are shown in full, because their ends can be forged. */
export function subjectPanel({ subject, trust, tool }: Pick<AuditAssessment, "subject" | "trust" | "tool">, more: [string, Child][] = []): HTMLElement {
  return panel(
    "about",
    "What it is about",
    facts([
      ["Chain", [subject?.chain_id ?? "–", element("small", {}, "context ", digest(subject?.context))]],
      ["Stream", element("code", {}, subject?.stream ?? "–")],
      ["Provider key", element("code", {}, subject?.provider_key ?? "–")],
      ["Confirmed by", trust.confirmed_by.join(", ") || "nothing"],
      ...more,
      ["Checked with", `${tool.name} ${tool.version}`],
    ]),
    ...[...trust.errors, ...trust.notes].map((note) => element("p", { class: "fine" }, plain("", note))),
  );
}

function about({ about: given, report }: Judged, outline: Outline | null): HTMLElement | false {
  if (given.length > 0) {
    return panel("about", "What the file says it is of", facts(given.map(([name, value]) => [name, value.length > 40 ? digest(value) : value])));
  }
  if (!report.subject) return false;
  const stream = outline?.head?.chain.find((read) => read.stream)?.stream;
  const ranges = report.covered.map(({ epoch, first, last }) => `${first} to ${last}${epoch ? ` of epoch ${epoch}` : ""}`);
  return subjectPanel(report, [
    ["Kind", stream ? `${stream.class.toLowerCase()}, ${stream.encrypted ? "encrypted" : "readable"}` : "–"],
    ["Provider", digest(stream?.provider)],
    ["Chain reads", outline?.head ? grouped(outline.head.chainReads) : "–"],
    ["Covered", `${ranges.slice(0, SHOWN).join("; ")}${ranges.length > SHOWN ? "; …" : ""}` || "no range"],
    ["SHA-256", digest(report.file.sha256)],
  ]);
}

export function side(judged: Judged, outline: Outline | null): HTMLElement[] {
  const limits = judged.report.cannot_detect;
  const parts = [about(judged, outline), proven(judged), limits.length > 0 && listPanel("cannot-detect", "What this recording cannot show", limits), notChecked(judged)];
  return parts.filter((part): part is HTMLElement => part !== false);
}
