// @vitest-environment happy-dom
/** The parts of the wiki whose work must not grow with the number of pages, and the search's ranking. */
import { expect, it, vi } from "vitest";
import * as Y from "yjs";
import { Catalog } from "../wiki/catalog.js";
import { countTerms, rank } from "../wiki/ranking.js";
import { Tree } from "../wiki/tree.js";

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

it("an import reads each title once, and draws each page of the tree once", () => {
  vi.useFakeTimers();
  document.body.innerHTML = '<ul data-testid="tree"></ul>';
  const catalog = new Catalog(new Y.Doc());
  const unread = Object.assign(new EventTarget(), { count: () => 0 });
  const tree = new Tree(document.querySelector("ul") as HTMLUListElement, catalog, () => true, unread);
  const [read, drawn] = [vi.spyOn(catalog, "titleOf"), new Set<Element>()];
  const titles = (): string[] => {
    vi.advanceTimersToNextFrame();
    return Array.from(document.querySelectorAll("a"), (link) => drawn.add(link) && link.textContent);
  };
  for (let from = 0; from < 200; from += 20) {
    catalog.addAll(
      Array.from({ length: 20 }, (_, at) => ({
        lane: `${from + at}`,
        room: null,
        title: `${from + at}`,
        parent: null,
      })),
    );
    titles();
  }
  expect([read.mock.calls.length, drawn.size]).toEqual([200, 200]);
  catalog.doc.transact(() => {
    catalog.rename("2", "Two");
    catalog.place("9", "0", null);
    catalog.archive("1", true);
  });
  tree.select("9");
  expect([titles().slice(0, 4), drawn.size]).toEqual([["0", "9", "Two", "3"], 202]);
  vi.useRealTimers();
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
