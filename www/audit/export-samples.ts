/** Two years of one log, continued honestly and rewritten. `tests-wasm/world/tests/export-years.test.ts` makes the files. */
import type { TrustRoot } from "remuda/verify";
import { element } from "../shared/dom.js";
import type { Opened } from "./audit-view.js";
import { reportFailure } from "./notice.js";

const SAMPLES = [
  {
    name: "second-year.export",
    family: "honest",
    title: "A log that continues",
    says: "This year’s export, beside last year’s.",
  },
  {
    name: "rewritten.export",
    family: "contradiction",
    title: "A rewritten log",
    says: "Every signature is valid, but last year’s cracked valve now reads “pass”.",
  },
];

async function download(name: string): Promise<Response> {
  const response = await fetch(`./export-samples/${name}`);
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return response;
}

async function load(later: string): Promise<Opened> {
  const files = ["first-year.export", later].map(async (name) => ({ name, blob: await (await download(name)).blob() }));
  const opened = { files: await Promise.all(files), isOrdered: true };
  const keys: TrustRoot = await (await download("keys.json")).json();
  return { ...opened, sampleKeys: keys };
}

export function exportSamplesView(open: (opened: Opened) => Promise<void>): HTMLElement {
  const items = SAMPLES.map(({ name, family, title, says }) => {
    const attributes = { type: "button", class: "sample", "data-testid": "export-sample", "data-family": family };
    const button = element(
      "button",
      attributes,
      element("span", { class: "sample-title" }, title),
      element("small", {}, says),
    );
    button.addEventListener("click", () => load(name).then(open, reportFailure("The sample did not load")));
    return element("li", {}, button);
  });
  return element(
    "div",
    { class: "sample-family" },
    element("h4", {}, "Two years of an exported log"),
    element("ul", {}, ...items),
  );
}
