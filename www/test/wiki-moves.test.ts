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
    whenRead: async () => undefined,
    firstTreeLane: async () => "tree",
    catalog: new Catalog(new Y.Doc(), "ada"),
    read: async () => ({ doc: new Y.Doc() }),
    saveTree: async () => step(`save the ${name}`),
  });
  const clients = { [HOME]: client("source"), [board]: client("target"), [other]: client("other") };
  const streams = { ofSpace: async (id: string) => clients[id] };
  const sweeper = { finishMove: async () => step("erase") };
  const mover = new Mover(team, streams, async () => ({ move: movePages }), sweeper);
  const source = clients[HOME].catalog;
  source.add("pay", "Pay", null, "pay");
  source.add("bonus", "Bonus", "pay", "bonus");
  const move = async (page: string, to = board, shares?: string[], from = HOME): Promise<string> => {
    const id = mover.add({ person: "ada", from, to, page, shares });
    await mover.run();
    return id;
  };
  return { team, mover, move, at, closed, board, other, source, target: clients[board].catalog };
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

it("a late page stays below a parent that has moved away and back, and moves on with it", async () => {
  const { move, board, source, target } = sample();
  await move("pay");
  await move(target.first.lane, HOME, undefined, board);
  source.add("late", "Late", "pay", "late");
  const paths = ["Pay", "Pay / Bonus", "Pay / Late"];
  expect(pathsIn(source).sort()).toEqual(paths);
  expect(source.leftBehind).toEqual([]);
  await move(source.first.lane);
  expect([pathsIn(source), pathsIn(target).sort()]).toEqual([[], paths]);
});

it("a move has succeeded only after its originals are erased", async () => {
  const { mover, move, at } = sample();
  at.set("erase", fail);
  const id = await move("pay");
  expect(mover.stateOf(id)).toEqual({ state: "moving", error: "The provider is down." });
  await move("pay");
  expect(mover.stateOf(id).state).toBe("moved");
});

it("a move of a page that has left already, and a stopped one, have not succeeded", async () => {
  const { mover, move, at, other } = sample();
  await move("bonus");
  expect(mover.stateOf(await move("bonus", other)).state).toBe("ended");
  at.set("copy", fail);
  const stopped = await move("pay");
  mover.giveUp(stopped, "ada");
  await mover.run();
  expect(mover.stateOf(stopped).state).toBe("ended");
});

it.each([
  [undefined, ["pay"]],
  [["bonus"], ["bonus"]],
])("of the guest links, a move that names %j keeps %j and ends the others", async (named, kept) => {
  const { team, move, board } = sample();
  team.update((roster) => {
    const terms = { space: HOME, person: "ada", madeBy: "ada", expiresAtMs: null };
    roster.shares = ["pay", "bonus"].map((page) => ({ id: page, page, ...terms }));
  });
  await move("pay", board, named);
  const live = team.roster.shares.filter(({ isEnded }) => !isEnded);
  expect(live).toMatchObject(kept.map((id) => ({ id, space: board })));
});

it("an erased entry has no title, and takes no late rename", async () => {
  const { move, source } = sample();
  const offline = new Catalog(new Y.Doc());
  Y.applyUpdate(offline.doc, Y.encodeStateAsUpdate(source.doc));
  offline.rename("bonus", "Zanzibar");
  await move("pay");
  source.erase("bonus");
  Y.applyUpdate(source.doc, Y.encodeStateAsUpdate(offline.doc));
  expect(Buffer.from(Y.encodeStateAsUpdate(source.doc)).toString()).not.toMatch(/Bonus|Zanzibar/);
  expect(source.page("bonus")).toMatchObject({ hasLeft: true, room: "bonus" });

  // The member who is typing in it keeps the title, and sends no more of it.
  Y.applyUpdate(offline.doc, Y.encodeStateAsUpdate(source.doc));
  offline.rename("bonus", "Zanzibar trip");
  expect(offline.titleOf("bonus").text).toBe("Zanzibar trip");
  expect(Buffer.from(Y.encodeStateAsUpdate(offline.doc)).toString()).not.toMatch(/Zanzibar|trip/);
});
