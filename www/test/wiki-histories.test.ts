// @vitest-environment happy-dom
/** Generated histories of two members who edit one page. `WIKI_SEEDS=FIRST-LAST` plays other seeds. */
import { expect, it, vi } from "vitest";
import { type Mix, playHistory } from "./editing/history.js";

const SEEDS =
  process.env.REMUDA_FULL === "1"
    ? { all: "1-2000", moves: "1-400", cuts: "1-300" }
    : { all: "1-40", moves: "1-10", cuts: "1-5" };

vi.useFakeTimers({ toFake: ["Date", "setTimeout", "clearTimeout"] });

it.each([
  [1301, "an undo after a teammate's move leaves the caret between words"],
  [1542, "a deletion that reaches into a table does not copy it"],
  [1650, "a deletion pulls a paragraph into a cell"],
  [1851, "a deletion joins two cells' text"],
  [1954, "a paragraph joins a list that gets an item"],
])("history %i: %s", (seed) => playHistory(seed));

it.each([
  [8, "a deleted word does not return with a move"],
  [131, "a tick follows a moved task"],
])("history %i of moves: %s", (seed) => playHistory(seed, "moves"));

it("history 114 of cuts: a caret follows text that was cut across a table's edge", () => playHistory(114, "cuts"));

it.each(Object.entries(SEEDS) as [Mix, string][])(
  "histories of %s keep every word, tick and caret in its place",
  { timeout: 3_600_000 },
  async (mix, seeds) => {
    const [first = 1, last = first] = (process.env.WIKI_SEEDS ?? seeds).split("-").map(Number);
    const failures: string[] = [];
    let notes = 0;
    for (let seed = first; seed <= last; seed++) {
      const [result] = await Promise.allSettled([playHistory(seed, mix)]);
      if (result.status === "rejected") failures.push(result.reason.message);
      else if (result.value) notes++;
      vi.clearAllTimers();
    }
    console.log(`${notes} of ${last - first + 1} histories needed a note.`, ...failures.map((it) => `\n\n${it}`));
    expect(failures.map((message) => message.split("\n")[0])).toEqual([]);
  },
);
