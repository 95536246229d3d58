/** The entries of an export, with search and a CSV download. */
import type { ExportEntry } from "remuda/inspect";
import { element, grouped, say } from "../shared/dom.js";
import type { Names } from "./export-names.js";
import { button } from "./forms.js";
import type { Job } from "./job.js";
import { reportFailure } from "./notice.js";
import type { ShownEntry } from "./protocol.js";
import { save } from "./save.js";

const PAGE_ENTRIES = 25;
const FOLDED_CHARACTERS = 600;

const WITHOUT_AUTHOR: Partial<Record<ExportEntry["authorship"], string>> = {
  owner: "The stream’s owner",
  relayed: "Passed on for somebody else",
  unsigned: "No author’s signature",
  forged: "False signature",
  repeated: "Copy of an earlier entry",
  removed: "Written without the right",
};

const NOTES: Partial<Record<ExportEntry["kind"], string>> = {
  edit: "An edit of a document. Only inserted text is shown.",
  binary: "Binary content, in hexadecimal.",
  sealed: "The export has no key for this entry.",
};

const IGNORED = {
  format: "Readers ignore this record. It is neither an edit nor a reaction.",
  author: "Readers ignore this record. Its signer may not make this change to",
};

/** Says what an entry does to a message, or what has happened to its own. */
function changeNote({ kind, target, ignoredFor, lastEdit }: ShownEntry): string | undefined {
  if (lastEdit) return `Edited later. The last edit is entry ${grouped(lastEdit)}.`;
  if (!target) return ignoredFor && IGNORED[ignoredFor];
  const message = target.entry === null ? "a message that is not in this file" : `entry ${grouped(target.entry)}`;
  if (ignoredFor) return `${IGNORED[ignoredFor]} ${message}.`;
  if (kind === "message-edit") return `An edit of ${message}. This is its new content.`;
  return kind === "reaction" ? `A reaction to ${message}.` : `Takes back a reaction to ${message}.`;
}

const userText = (text: string): HTMLElement => element("p", { class: "user-text", dir: "auto" }, text);

/** The text is drawn only when somebody opens it. */
export function foldedText(label: string, text: string): HTMLElement {
  const details = element("details", {}, element("summary", {}, label));
  details.addEventListener("toggle", () => details.append(userText(text)), { once: true });
  return details;
}

export function longText(text: string): HTMLElement[] {
  if (text.length <= FOLDED_CHARACTERS) return text ? [userText(text)] : [];
  const whole = Object.assign(foldedText("Show the whole text", text), { className: "whole" });
  return [userText(`${text.slice(0, FOLDED_CHARACTERS)}…`), whole];
}

const dated = (label: string, iso: string): HTMLElement =>
  element("time", { datetime: iso }, `${label} ${iso.slice(0, -5).replace("T", " ")} UTC`);

export function entryRow(entry: ShownEntry, names: Names): HTMLElement {
  const { number, isDocument, author, authorLabel, authorship, signedAt, committedAt, erasedAt, kind, text } = entry;
  const lane = element("span", {}, isDocument ? "document " : null, names.plain(entry.lane));
  const writer =
    author === null
      ? element("em", {}, kind === "erased" ? "Erased by the owner" : (WITHOUT_AUTHOR[authorship] ?? "Unknown author"))
      : names.labelled(author, authorLabel);
  const dates = [
    signedAt && dated("Signed", signedAt),
    dated("Stored", committedAt),
    erasedAt ? dated("Erased", erasedAt) : null,
  ];
  const note = NOTES[kind] ?? changeNote(entry);
  return element(
    "li",
    { "data-testid": "entry", "data-authorship": authorship, "data-kind": kind },
    element("p", { class: "entry-head" }, element("span", {}, `${grouped(number)}.`), writer, lane, ...dates),
    note !== undefined && element("p", { class: "fine" }, note),
    ...longText(text),
  );
}

export async function entriesView(job: Job, names: Names, csvName: string): Promise<HTMLElement[]> {
  const label = "Search text, authors and dates";
  const search = element("input", {
    type: "search",
    placeholder: label,
    "aria-label": label,
    "data-testid": "entry-search",
  });
  const status = element("span", { class: "fine", role: "status", "data-testid": "entry-count" });
  const list = element("ol", { class: "entries" });
  let shownFrom = 0;
  const show = async (first: number): Promise<void> => {
    const { total, entries } = await job.ask("entries", { query: search.value, first, count: PAGE_ENTRIES });
    const last = first + entries.length;
    [shownFrom, previous.disabled, next.disabled] = [first, first === 0, last >= total];
    say(status, total === 0 ? "No entries" : `${grouped(first + 1)} to ${grouped(last)} of ${grouped(total)}`);
    list.replaceChildren(...entries.map((entry) => entryRow(entry, names)));
  };
  const previous = button("entries-previous", "Previous", () => show(shownFrom - PAGE_ENTRIES));
  const next = button("entries-next", "Next", () => show(shownFrom + PAGE_ENTRIES));
  const csv = button("save-csv", "Save all as CSV", async () => save(csvName, await job.ask("csv", null)));
  search.addEventListener("input", () => show(0).catch(reportFailure("The search failed")));
  await show(0);
  return [
    element("p", { class: "fine" }, "“Signed” is the author’s date, and “Stored” is the provider’s."),
    element("p", { class: "actions entry-tools" }, search, csv),
    element("p", { class: "actions entry-tools" }, previous, next, status),
    list,
  ];
}
