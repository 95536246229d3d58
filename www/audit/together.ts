/** Several files: the forks between them, and each file's own result. */
import { HEADLINES, type JointReport, type SplitView } from "remuda/verify";
import { element } from "../shared/dom.js";
import { button } from "./forms.js";
import { panel } from "./side.js";
import { counted, plain, ruleOf, signedBy, TONES } from "./words.js";

/** Two histories differ at every later record. */
const SHOWN = 5;

export function splitViews(
  { forks, files }: JointReport,
  names: readonly string[],
  save: (fork: SplitView, index: number) => unknown,
): HTMLElement {
  const card = (fork: SplitView, index: number): HTMLElement => {
    const [a, b] = fork.files.map((file, side) => `item ${fork.items[side]} of ${names[file]}`);
    return element(
      "li",
      { class: "card bad", "data-testid": "split-view", "data-code": fork.code },
      element("h3", {}, plain(fork.code)),
      element("p", {}, `Compare ${a} with ${b}.`),
      element(
        "p",
        { class: "fine" },
        `${signedBy(files[fork.files[0]])} `,
        element("code", {}, fork.code),
        `, ${ruleOf(fork.code)}`,
      ),
      element(
        "p",
        { class: "actions" },
        button("save-evidence", "Save this evidence", () => save(fork, index)),
      ),
    );
  };
  return element(
    "section",
    { id: "split-views" },
    element("h2", {}, `${counted(forks.length, "fork")} between files`),
    element("ol", { class: "cards" }, ...forks.slice(0, SHOWN).map(card)),
    forks.length > SHOWN && element("p", { class: "fine" }, "The saved report lists the others."),
  );
}

export function fileList(
  { files, notes }: JointReport,
  names: readonly string[],
  shown: number,
  show: (index: number) => unknown,
): HTMLElement {
  const rows = files.map(({ result }, index) => {
    const choose = button("show-file", names[index] ?? "", () => show(index));
    choose.setAttribute("aria-pressed", String(index === shown));
    return element("li", {}, choose, element("span", { "data-tone": TONES[result] }, HEADLINES[result]));
  });
  return panel(
    "files",
    "Each file on its own",
    element("p", { class: "fine" }, [...notes, `The details on this page are of ${names[shown]}.`].join(" ")),
    element("ol", { class: "file-list" }, ...rows),
  );
}
