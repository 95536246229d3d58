/** The headline of a file, several files, a pasted object or a watch. */
import { byTestId, type Child, element, say } from "../shared/dom.js";
import { button } from "./forms.js";
import { save } from "./save.js";
import type { VerdictWords } from "./words.js";

export interface VerdictView extends VerdictWords {
  name: string;
  data: { result: string; verdict?: string; family?: string };
  actions: Child[];
  figures?: [name: string, value: string, id: string][];
}

export const stem = (name: string): string => name.replace(/\.[a-z]*$/, "").replace(/[^\w-]+/g, "-") || "audit";

export const saveReport = (name: string, report: object): HTMLElement =>
  button("save-report", "Save the report", () =>
    save(`${stem(name)}-report.json`, new Blob([`${JSON.stringify(report, null, 2)}\n`], { type: "application/json" })),
  );

/** A browser would break a line at the hyphens of a date. */
function withWholeDates(text: string): (string | HTMLElement)[] {
  const parts = text.split(/(\d{4}-\d\d-\d\d)/);
  return parts.map((part, index) => (index % 2 === 1 ? element("span", { class: "whole-date" }, part) : part));
}

export function drawVerdict({ name, tone, title, lead, data, actions, figures = [] }: VerdictView): void {
  const where = byTestId("verdict");
  Object.assign(where.dataset, { verdict: "", family: "", ...data, tone });
  const confirm = button("confirm-signer", "Set a trust root", () => {
    byTestId<HTMLDetailsElement>("trust").open = true;
    byTestId("trust-line").focus();
  });
  where.replaceChildren(
    element("span", { class: "seal", "aria-hidden": "true" }),
    element(
      "div",
      { class: "verdict-words" },
      element("p", { class: "of" }, name),
      element("h2", { id: "verdict-title", "data-testid": "verdict-title" }, ...withWholeDates(title)),
      element("p", { class: "verdict-lead" }, ...withWholeDates(lead)),
      element("p", { class: "actions" }, ...actions, data.result === "unconfirmed" && confirm),
    ),
    element(
      "dl",
      { class: "figures" },
      ...figures.map(([label, value, id]) =>
        element("div", {}, element("dt", {}, label), element("dd", { "data-testid": id }, value)),
      ),
    ),
  );
  byTestId("open").hidden = true;
  byTestId("result").hidden = false;
  say(byTestId("live"), `${title}. ${lead}`);
  where.focus({ preventScroll: true });
  scrollTo({ top: 0 });
}

export function drawStory(parts: readonly HTMLElement[], side: readonly HTMLElement[]): void {
  byTestId("progress").hidden = true;
  byTestId("story").replaceChildren(...parts);
  byTestId("side").replaceChildren(...side);
  const jump = byTestId("jump");
  jump.hidden = parts.length < 2;
  jump.replaceChildren(
    ...parts.map((part) => element("a", { href: `#${part.id}` }, part.querySelector("h2")?.textContent ?? part.id)),
  );
  byTestId("result").dataset.state = "drawn";
}
