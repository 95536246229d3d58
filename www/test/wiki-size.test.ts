/** The parts of the wiki whose work must not grow with the number of pages, and the search's ranking. */
import { expect, it, vi } from "vitest";
import * as Y from "yjs";
import { Catalog } from "../wiki/catalog.js";
import { countTerms, rank } from "../wiki/ranking.js";

it.each([400, 4_000])("a key in a title reads one of %i pages", (length) => {
  const catalog = new Catalog(new Y.Doc());
  catalog.addAll(Array.from({ length }, (_, at) => ({ lane: `${at}`, room: null, title: "Plan", parent: null })));
  expect(catalog.all).toHaveLength(length);
  const [read, changed] = [vi.spyOn(catalog, "titleOf"), vi.fn()];
  catalog.watch(changed);
  for (const title of ["Plans", "Plans!"]) catalog.rename("7", title);
  catalog.markWritten("7");
  expect(catalog.children(null)[7]).toMatchObject({ title: "Plans!", isWritten: true });
  expect(new Set(read.mock.calls.flat())).toEqual(new Set(["7"]));
  expect(changed.mock.calls).toEqual([[["7"]], [["7"]], [["7"]]]);
  catalog.archive("7", true);
  expect(changed).toHaveBeenLastCalledWith(null);
});

const PAGES = Object.entries({ Rent: "The budget for 2031.", Budget: "Café costs", Other: "Budgeting 東京都" }).map(
  ([name, text]) => ({ name, title: countTerms(name), terms: countTerms(text) }),
);

it.each([
  ["budget", ["Budget", "Rent", "Other"]],
  ["bodget", ["Budget", "Rent"]],
  ["budget CAFE", ["Budget"]],
  ["東京", ["Other"]],
  ["1", []],
  ["?", []],
])("a search for %j finds %j", (query, names) => {
  expect(rank(PAGES, query).map(({ page }) => page.name)).toEqual(names);
});
