/** Shows the differences between two versions of a page, line by line and word by word. */
import type { JSONContent } from "@tiptap/core";
import { diffArrays, diffWordsWithSpace } from "diff";
import { element } from "../../shared/dom.js";
import { parseFileAddress } from "../files/address.js";

/** A comparison that takes longer shows the whole part as replaced. */
const TIMEOUT_MS = 300;
const MAX_LINES = 500;
const BULLETS: Record<string, string> = { listItem: "• ", blockquote: "│ " };

interface Line {
  text: string;
  /** Differs if the formatting or an address does. */
  key: string;
}

function words({ type, text, attrs, content = [] }: JSONContent): string {
  if (type === "image") return `[Picture: ${attrs?.alt || parseFileAddress(attrs?.src)?.name || "unnamed"}]`;
  if (type === "hardBreak" || type === "horizontalRule") return type === "hardBreak" ? "\n" : "―";
  const separator = type === "tableRow" ? " | " : type === "paragraph" || type === "heading" ? "" : " ";
  return text ?? content.map(words).join(separator);
}

function linesOf(node: JSONContent, prefix = "", context = ""): Line[] {
  const { type = "", attrs, content = [] } = node;
  if (type === "codeBlock")
    return words(node)
      .split("\n")
      .map((text) => ({ text, key: `code ${attrs?.language} ${text}` }));
  if (/^(paragraph|heading|tableRow|horizontalRule)$/.test(type))
    return [{ text: prefix + words(node), key: context + prefix + JSON.stringify(node) }];
  const bullet = type === "taskItem" ? (attrs?.checked ? "☑ " : "☐ ") : (BULLETS[type] ?? "");
  return content.flatMap((child) => linesOf(child, prefix + bullet, `${context}${type}${attrs?.callout ?? ""} `));
}

function changed(before: Line | undefined, after: Line | undefined): HTMLElement {
  const [old, text] = [before?.text ?? "", after?.text ?? ""];
  if (before && after && old === text)
    return element(
      "p",
      {},
      element("del", {}, old),
      " ",
      element("ins", {}, text),
      element("small", {}, " Formatting, a link or a picture changed."),
    );
  const parts = (before && after && diffWordsWithSpace(old, text, { timeout: TIMEOUT_MS / 10 })) || [
    { value: before ? old || "¶" : "", removed: true, added: false },
    { value: after ? text || "¶" : "", removed: false, added: true },
  ];
  return element(
    "p",
    {},
    ...parts.map(({ value, added, removed }) =>
      value && (added || removed) ? element(added ? "ins" : "del", {}, value) : value,
    ),
  );
}

/** Returns the changed lines, each with one unchanged line on either side. It is empty if nothing changed. */
export function drawChanges(before: JSONContent, after: JSONContent): HTMLElement[] {
  const [old, lines] = [linesOf(before), linesOf(after)];
  const runs = diffArrays(old, lines, { comparator: (left, right) => left.key === right.key, timeout: TIMEOUT_MS }) ?? [
    { value: old, removed: true, added: false },
    { value: lines, removed: false, added: true },
  ];
  const rows: (() => HTMLElement)[] = [];
  const quiet = (text: string) => () => element("p", { class: "same" }, text);
  for (const [at, { value, added, removed }] of runs.entries()) {
    if (added && runs[at - 1]?.removed) continue;
    if (added || removed) {
      const [gone, come] = removed ? [value, runs[at + 1]?.added ? (runs[at + 1]?.value ?? []) : []] : [[], value];
      for (let line = 0; line < Math.max(gone.length, come.length); line++)
        rows.push(() => changed(gone[line], come[line]));
    } else if (runs.length > 1) {
      const head = at > 0 ? value.slice(0, 1) : [];
      const tail = at < runs.length - 1 ? value.slice(head.length).slice(-1) : [];
      const gap = value.length > head.length + tail.length ? [{ text: "…" }] : [];
      rows.push(...[...head, ...gap, ...tail].map(({ text }) => quiet(text)));
    }
  }
  const rest = rows.length > MAX_LINES ? [quiet(`${rows.length - MAX_LINES} more lines are not shown.`)] : [];
  return [...rows.slice(0, MAX_LINES), ...rest].map((draw) => draw());
}
