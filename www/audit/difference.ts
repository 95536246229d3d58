/** Where two signed statements of one kind differ: field by field, in the names of the specification. */
import { type Description, fieldsOf } from "remuda/inspect";
import { digest, element } from "../shared/dom.js";

export interface Difference {
  field: string;
  values: [string, string];
}

/** The fields that differ; null where the two are not of one kind. */
export function differences(a: string, b: string): Difference[] | null {
  if (a.split("\n", 1)[0] !== b.split("\n", 1)[0]) return null;
  const byPath = (text: string) => new Map(fieldsOf(text).map(({ path, value }) => [path.join("."), value]));
  const [left, right] = [byPath(a), byPath(b)];
  return [...new Set([...left.keys(), ...right.keys()])]
    .map((field): Difference => ({ field, values: [left.get(field) ?? "none", right.get(field) ?? "none"] }))
    .filter(({ values }) => values[0] !== values[1]);
}

/** Those of the first two objects, one of each item, that are of one kind and not one and the same. */
export function differenceOf(a: Description, b: Description): Difference[] | null {
  for (const left of a.objects) {
    for (const right of b.objects) {
      const found = left.digest === right.digest ? null : differences(left.text, right.text);
      if (found) return found;
    }
  }
  return null;
}

export function differenceView(found: readonly Difference[], items: readonly [number, number]): HTMLElement {
  const value = (text: string) => (/^[0-9a-f]{32,}$/.test(text) ? digest(text) : element("span", {}, text));
  return element(
    "div",
    { class: "scroll difference", tabindex: "0", role: "region", "aria-label": "Where the two differ", "data-testid": "difference" },
    element(
      "table",
      {},
      element("caption", {}, "Where the two differ"),
      element("thead", {}, element("tr", {}, ...["Field", `Item ${items[0]}`, `Item ${items[1]}`].map((name) => element("th", { scope: "col" }, name)))),
      element(
        "tbody",
        {},
        ...found.map(({ field, values }) =>
          element("tr", {}, element("td", {}, element("code", {}, field)), ...values.map((text) => element("td", {}, value(text)))),
        ),
      ),
    ),
  );
}
