/** A move of pages between two trees, with a teammate's change or a failure at each of its steps. */
import { afterEach, expect, it, vi } from "vitest";
import * as Y from "yjs";
import { describeMoves, Mover } from "../server/mover.mjs";
import { createSpace, HOME } from "../server/spaces.mjs";
import { Team } from "../server/team.mjs";
import { Catalog } from "../wiki/catalog.js";
import { movePages } from "../wiki/sharing/move-pages.js";

vi.mock("remuda/yjs", () => ({ lanesOf: async (_: unknown, room: string) => ({ document: room }) }));
vi.mock("remuda/admin", () => ({
  async moveDocument({ from, document, redirect }) {
    from.step("copy");
    await redirect();
    from.step("close");
    from.closed.add(document);
  },
}));
afterEach(() => void vi.restoreAllMocks());

const STEPS = ["copy", "save the target", "save the source", "close"];
const pathsIn = (catalog: Catalog): string[] => catalog.outline().map((page) => catalog.path(page));

function fail(): never {
  throw new Error("The provider is down.");
}

/** The wiki has Pay, and Bonus below it. Each entry of `at` runs once, at its step. */
function sample() {
  vi.spyOn(console, "error").mockReturnValue();
  const team = new Team(new Map());
  team.join({ token: "ada", holderKey: "ada", hpkeKey: "ada", label: "" }, "ada", team.invite("owner"));
  const newSpace = (): string => team.update((roster) => createSpace(roster, "ada", { name: "Board", members: {} }));
  const board = newSpace();
  const other = newSpace();
  const at = new Map<string, () => void>();
  const closed = new Set<string>();
  const step = (name: string): void => {
    const run = at.get(name);
    at.delete(name);
    run?.();
  };
  const client = (name: string) => ({
    remuda: { step, closed },
    tree: { whenSynced: Promise.resolve() },
    catalog: new Catalog(new Y.Doc(), "ada"),
    read: async () => ({ doc: new Y.Doc() }),
    saveTree: async () => step(`save the ${name}`),
  });
  const clients = { [HOME]: client("source"), [board]: client("target"), [other]: client("other") };
  const mover = new Mover(team, { ofSpace: async (id: string) => clients[id] }, async () => ({ move: movePages }));
  const source = clients[HOME].catalog;
  source.add("pay", "Pay", null, "pay");
  source.add("bonus", "Bonus", "pay", "bonus");
  const move = async (page: string, to = board): Promise<string> => {
    const id = mover.add({ person: "ada", from: HOME, to, page });
    await mover.run();
    return id;
  };
  return { team, mover, move, at, closed, other, source, target: clients[board].catalog };
}

it.each(STEPS)("a rename at the step '%s' reaches the copy", async (step) => {
  const { move, at, source, target } = sample();
  at.set(step, () => source.rename("bonus", "Bonus plan"));
  await move("pay");
  expect(pathsIn(target)).toEqual(["Pay", "Pay / Bonus plan"]);
  expect(source.lateTitle("bonus")).toBeNull();
});

it.each(STEPS)("a rename after a failure to %s reaches the copy", async (step) => {
  const { move, at, source, target } = sample();
  at.set(step, fail);
  await move("pay");
  source.rename("bonus", "Bonus plan");
  await move("pay");
  expect(pathsIn(target)).toEqual(["Pay", "Pay / Bonus plan"]);
});

it("a rename of the copy outlasts the end of the move", async () => {
  const { move, at, target } = sample();
  at.set("close", () => target.rename(target.first.lane, "Extras"));
  await move("bonus");
  expect(pathsIn(target)).toEqual(["Extras"]);
});

it.each(STEPS)("a move that is stopped after a failure to %s leaves each page open in one space", async (step) => {
  const { team, mover, move, at, closed, source, target } = sample();
  at.set(step, fail);
  mover.giveUp(await move("pay"), "ada");
  expect(describeMoves(team.roster, "ada")).toEqual([]);
  await mover.run();
  const expected = step === "copy" ? [["Pay", "Pay / Bonus"], [], []] : [["Pay"], ["Bonus"], ["bonus"]];
  expect([pathsIn(source), pathsIn(target), [...closed]]).toEqual(expected);
  expect(team.roster.moves).toEqual([]);
});

it("a failed move that gets another target closes the page that has left", async () => {
  const { move, at, closed, other } = sample();
  at.set("close", fail);
  await move("pay");
  await move("pay", other);
  expect([...closed]).toEqual(["bonus", "pay"]);
});

it("a late page below a moved one is reported to its author, and can rejoin its parent", async () => {
  const { move, source, target } = sample();
  await move("pay");
  for (const name of ["late", "kept"]) source.add(name, name, "pay", name);
  source.place("kept", null, null);
  expect(source.leftBehind).toMatchObject([{ lane: "late" }]);
  expect(new Catalog(source.doc, "ben").leftBehind).toEqual([]);
  await move("late");
  expect(pathsIn(target)).toEqual(["Pay", "Pay / Bonus", "Pay / late"]);
});
