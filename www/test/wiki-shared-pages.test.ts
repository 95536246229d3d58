/** Only an owner of the wiki destroys a shared page. The server's rules run on trees in memory. */
import { expect, it } from "vitest";
import * as Y from "yjs";
import { addDeleted, deletedFor, deleteSpace } from "../server/deletions.mjs";
import { findSharedPages } from "../server/find-shared.js";
import { Receipts } from "../server/receipts.mjs";
import { abandonsSpace, noteArrival, privacyOf } from "../server/shared-pages.mjs";
import { changeSpace, createSpace, HOME } from "../server/spaces.mjs";
import { Team } from "../server/team.mjs";
import { Catalog } from "../wiki/catalog.js";

const receipts = new Receipts("root", "stream");

/** Ada owns the wiki. Ben has two spaces of his own, and a board with Cy. */
function sample({ recordsArrivals = true } = {}) {
  const state = new Map<string, string>();
  const team = new Team(state);
  for (const id of ["ada", "ben", "cy"]) {
    const browser = { token: id, holderKey: id, hpkeKey: id, label: id };
    team.join(browser, id, team.invite(id === "ada" ? "owner" : "editor"));
  }
  const create = (members = {}): string => team.update((roster) => createSpace(roster, "ben", { name: "A", members }));
  const [first, second, board] = [create(), create(), create({ cy: "editor" })];
  const catalogs = new Map([HOME, first, second, board].map((id) => [id, new Catalog(new Y.Doc())]));
  const open = async (id: string) => ({ catalog: catalogs.get(id) });
  const add = (space: string, lane: string, formerLanes?: string[]): void =>
    catalogs.get(space).addAll([{ lane, room: lane, title: "Pay", parent: null, formerLanes }]);
  const move = (from: string, page: string, to: string, copy: string): void => {
    add(to, copy, [...catalogs.get(from).page(page).formerLanes, page]);
    catalogs.get(from).depart(page, `#/${page}`, "move");
    if (recordsArrivals) team.update((roster) => noteArrival(roster, { person: "ben", from, to }, page, copy));
  };
  const remove = (space: string, departed: string): void => {
    const moved = { originals: [], forwardings: { [departed]: "sealed" } };
    team.update((roster) => deleteSpace(roster, space, "ben", moved));
  };
  const sharedIn = async (space: string): Promise<string[]> => {
    const { roster } = team;
    const spaces = {
      ids: [HOME, ...roster.spaces.map(({ id }) => id)],
      deletedSpaces: roster.deletedSpaces ?? [],
      open,
    };
    return [...(await findSharedPages(await open(space), spaces, privacyOf(roster, space, "ben")))];
  };
  return { state, team, catalogs, first, second, board, add, move, remove, sharedIn };
}

// Release 0.8.0 has only the trees' record of a move.
const RELEASES = [{ recordsArrivals: true }, { recordsArrivals: false }];

it.each(RELEASES)("a page stays shared through a chain of moves and a deleted space, with %j", async (release) => {
  const { first, second, board, add, move, remove, sharedIn } = sample(release);
  for (const [origin, name] of [
    [HOME, "common"],
    [board, "board"],
  ]) {
    add(origin, `${name}0`);
    move(origin, `${name}0`, first, `${name}1`);
    expect(await sharedIn(first)).toEqual([`${name}1`]);
    move(first, `${name}1`, second, `${name}2`);
    expect(await sharedIn(first)).toEqual([]);
  }
  remove(board, "board0");
  expect(await sharedIn(second)).toEqual(["common2", "board2"]);
});

it.each(RELEASES)("a member's own page stays their own through moves, with %j", async (release) => {
  const { first, second, add, move, remove, sharedIn } = sample(release);
  add(first, "own");
  move(first, "own", second, "copy");
  expect(await sharedIn(second)).toEqual([]);
  remove(first, "own");
  expect(await sharedIn(second)).toEqual([]);
});

it("a space's pages stay shared after its other members have left, also after a restore", async () => {
  const { state, team, first, add, sharedIn } = sample();
  const restored = new Team(new Map(state));
  add(first, "page");
  for (const role of ["reader", null])
    team.update((roster) => changeSpace(roster, first, "ben", { members: { cy: role } }));
  expect(await sharedIn(first)).toEqual(["page"]);
  restored.update((roster) => receipts.apply(roster, receipts.issue(team.roster, "ben")));
  expect(privacyOf(restored.roster, first, "ben").ownSpaces).not.toContain(first);
});

it("a shared page counts although the tree lacks it, until an owner of the wiki deletes it", async () => {
  const { team, catalogs, first, add, move, sharedIn } = sample();
  add(HOME, "page");
  move(HOME, "page", first, "copy");
  catalogs.set(first, new Catalog(new Y.Doc()));
  expect(await sharedIn(first)).toEqual(["copy"]);
  expect(privacyOf(team.roster, first, "ada")).toBeNull();
  team.update((roster) => addDeleted(roster, { deletions: [{ space: first, page: "copy", by: "ada" }] }));
  expect(await sharedIn(first)).toEqual([]);
});

it("a page of unknown origin counts as shared", async () => {
  const { first, add, sharedIn } = sample();
  add(first, "copy", ["unknown"]);
  expect(await sharedIn(first)).toEqual(["copy"]);
});

it("a space is abandoned by its last member, or by an owner who takes everybody out", () => {
  const { team, first, board } = sample();
  const abandons = (space: string, members: object): boolean => abandonsSpace(team.roster, space, "ben", { members });
  expect(abandons(first, { ben: null })).toBe(true);
  expect(abandons(board, { ben: null, cy: null })).toBe(true);
  expect(abandons(board, { ben: null })).toBe(false);
});

it("a deletion names its maker, also after a receipt has repeated it", () => {
  const { state, team, first, board, remove } = sample();
  const restored = new Team(new Map(state));
  remove(board, "page");
  team.update((roster) => addDeleted(roster, { deletions: [{ space: first, page: "page", by: "ben" }] }));
  restored.update((roster) => receipts.apply(roster, receipts.issue(team.roster, "ben")));
  const named = [{ by: "ben" }];
  expect(deletedFor(restored.roster, "ben")).toMatchObject({ deletions: named, deletedSpaces: named });
});
