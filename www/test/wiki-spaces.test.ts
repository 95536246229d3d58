/** The server's rules for private spaces and guest links. */
import { afterEach, expect, it, vi } from "vitest";
import { addDeleted, deletedFor, deleteSpace, requireOwner } from "../server/deletions.mjs";
import { Enforcer } from "../server/enforcer.mjs";
import { Mover } from "../server/mover.mjs";
import { Receipts } from "../server/receipts.mjs";
import { joinRosters } from "../server/roster.mjs";
import { createShare, revokeShare, ShareCodes } from "../server/shares.mjs";
import { changeSpace, createSpace, describeSpaces, HOME, roleIn } from "../server/spaces.mjs";
import { Team } from "../server/team.mjs";

const codes = new ShareCodes("root");
const receipts = new Receipts("root", "stream");
const browser = (id: string) => ({ token: id, holderKey: id, hpkeKey: id, label: id });
afterEach(() => void vi.useRealTimers());

/** Ada owns the wiki. Ben owns a space, in which Cy edits and has made a guest link. */
function sample() {
  const state = new Map<string, string>();
  const team = new Team(state);
  for (const id of ["ada", "ben", "cy"]) team.join(browser(id), id, team.invite(id === "ada" ? "owner" : "editor"));
  const space = team.update((roster) => createSpace(roster, "ben", { name: "Board", members: { cy: "editor" } }));
  const terms = { space, page: "page", expiresAtMs: Date.now() + 86_400_000 };
  team.update((roster) => createShare(roster, team.authenticate("cy").device, terms));
  const [share] = codes.describe(team.roster, "cy", space);
  const change = (by: string, members: object) => team.update((roster) => changeSpace(roster, space, by, { members }));
  return { state, team, space, share, change };
}

type Sample = ReturnType<typeof sample>;

const LOSSES: Record<string, (wiki: Sample) => void> = {
  "leaves the space": ({ change }) => change("cy", { cy: null }),
  "becomes its reader": ({ change }) => change("ben", { cy: "reader" }),
  "becomes a reader of the wiki": ({ team }) => team.changeRights("cy", { role: "reader" }),
  "is removed from the wiki": ({ team }) => team.changeRights("cy", { removedAtMs: 1 }),
  "loses the device": ({ team }) => team.revokeDevice("cy", team.authenticate("ada")),
};

it.each(Object.keys(LOSSES))("the key changes and the guest link ends when its maker %s", async (name) => {
  const wiki = sample();
  const rotate = vi.fn();
  const members = [];
  const stream = {
    members: async () => members,
    addMember: async (member) => members.push(member),
    removeMember: rotate,
    revokeGrants: rotate,
    read: async () => ({ stream: { encryptionGeneration: 0 } }),
  };
  const enforcer = new Enforcer(wiki.team, stream, wiki.space);
  await enforcer.settle();
  expect(members.map(({ user }) => user)).toEqual(["ben", "cy"]);
  LOSSES[name](wiki);
  await enforcer.settle();
  expect(rotate).toHaveBeenCalledOnce();
  wiki.team.changeRights("cy", { role: "editor", removedAtMs: null });
  wiki.change("ben", { cy: "editor" });
  expect(() => codes.authenticate(wiki.team.roster, wiki.share.code)).toThrow("revoked");
});

/** Ada has made "Drafts", and then Ben has made his own. Each change takes a second. */
function namesakes() {
  const { team, space: board } = sample();
  const later = <T>(change: (roster: typeof team.roster) => T): T => {
    vi.setSystemTime(Date.now() + 1_000);
    return team.update(change);
  };
  const create = (person: string) => later((roster) => createSpace(roster, person, { name: "Drafts", members: {} }));
  const [ofAda, ofBen] = [create("ada"), create("ben")];
  const change = (space: string, by: string, members: object, name?: string) =>
    later((roster) => changeSpace(roster, space, by, { name, members }));
  const names = () => describeSpaces(team.roster, "ben").map(({ name }) => name);
  return { team, board, ofAda, ofBen, change, names };
}

it.each(["this release", "0.8.0"])("a space of %s keeps its name when its member joins an older one", (release) => {
  const { team, ofAda, ofBen, change, names } = namesakes();
  if (release === "0.8.0")
    team.update(({ spaces }) => {
      for (const { seats } of spaces) for (const seat of Object.values(seats)) delete seat.joinedAtMs;
    });
  change(ofAda, "ada", { ben: "editor" });
  expect(names()).toEqual(["Board", "Drafts (2)", "Drafts"]);
  change(ofBen, "ben", { cy: "owner", ben: "editor" });
  change(ofBen, "cy", {}, "drafts");
  expect(names()).toEqual(["Board", "Drafts (2)", "drafts"]);
  change(ofBen, "cy", { ben: null });
  change(ofBen, "cy", { ben: "editor" });
  expect(names()).toEqual(["Board", "Drafts", "drafts (2)"]);
});

it("a space keeps its name when a teammate gives that name to an older one", () => {
  const { board, change, names } = namesakes();
  change(board, "ben", { cy: "owner" });
  change(board, "cy", {}, "Drafts");
  expect(names()).toEqual(["Drafts (2)", "Drafts"]);
});

it("the wiki's owner neither learns of a space nor changes it", () => {
  const { team, space, share, change } = sample();
  expect(describeSpaces(team.roster, "ada")).toEqual([]);
  expect(Buffer.from(receipts.issue(team.roster, "ada"), "base64url").toString()).not.toContain(space);
  expect(() => change("ada", { ada: "reader" })).toThrow("not a member of this space");
  expect(() => revokeShare(team.roster, share.id, "ada")).toThrow("no such guest link");
  expect(() => new Mover(team).add({ person: "ada", from: space, to: HOME, page: "page" })).toThrow("not a member");
});

it("an editor manages a space only after its owner is gone, who does not return with the wiki", () => {
  const { team, space, change } = sample();
  expect(() => change("cy", { ada: "reader" })).toThrow("Only an owner");
  team.changeRights("ben", { removedAtMs: 1 });
  change("cy", { ada: "reader" });
  team.changeRights("ben", { removedAtMs: null });
  expect(["ada", "ben"].map((person) => roleIn(team.roster, space, person))).toEqual(["reader", null]);
});

it("a guest link needs its whole code, which only its maker gets, and expires", () => {
  const { team, space, share } = sample();
  expect(codes.authenticate(team.roster, share.code).page).toBe("page");
  expect(codes.describe(team.roster, "ben", space)).toMatchObject([{ code: null }]);
  expect(() => codes.authenticate(team.roster, share.code.slice(0, -1))).toThrow("not valid");
  vi.setSystemTime(share.expiresAtMs);
  expect(() => codes.authenticate(team.roster, share.code)).toThrow("expired");
});

it("a restore keeps a departure, from the surviving roster or from a receipt", () => {
  const { state, team, space, change } = sample();
  const backup = new Team(new Map(state));
  const before = receipts.issue(team.roster, "cy");
  change("ben", { cy: null });
  const joined = [joinRosters(team.roster, backup.roster), joinRosters(backup.roster, team.roster)];
  for (const receipt of [receipts.issue(team.roster, "ben"), before])
    backup.update((roster) => receipts.apply(roster, receipt));
  for (const roster of [...joined, backup.roster]) {
    expect(roleIn(roster, space, "cy")).toBeNull();
    expect(roster.shares).toMatchObject([{ isEnded: true }]);
  }
});

it("only a space's own owner deletes in it", () => {
  const { team, space } = sample();
  const { roster } = team;
  expect(() => requireOwner(roster, HOME, "ben")).toThrow("Only an owner");
  expect(() => deleteSpace(roster, space, "cy")).toThrow("Only an owner");
  expect(() => deleteSpace(roster, space, "ada")).toThrow("not a member");
  expect(() => deleteSpace(roster, HOME, "ada")).toThrow("cannot be deleted");
  roster.moves = [{ id: "move", person: "cy", from: HOME, to: space, page: "page" }];
  expect(() => deleteSpace(roster, space, "ben")).toThrow("is moving");
});

it("a deleted space ends its guest links, and no receipt or restore brings it back", () => {
  const { state, team, space, share } = sample();
  const restored = new Team(new Map(state));
  const earlier = receipts.issue(team.roster, "cy");
  for (const _ of [1, 2]) team.update((roster) => deleteSpace(roster, space, "ben"));
  expect(() => codes.authenticate(team.roster, share.code)).toThrow("revoked");
  expect(team.update((roster) => receipts.apply(roster, earlier))).toBe(false);
  expect(deletedFor(team.roster, "ada").deletedSpaces).toEqual([]);
  restored.update((roster) => receipts.apply(roster, receipts.issue(team.roster, "cy")));
  for (const { roster } of [team, restored]) expect(roster.spaces).toEqual([]);
});

it("a receipt has a deleted space's latest forwardings and earlier lanes, and takes none from the roster", () => {
  const { state, team, space } = sample();
  const restored = new Team(new Map(state));
  const entries = Array.from({ length: 60 }, (_, index) => [`lane ${index}`, `sealed ${index}`]);
  const forwardings = Object.fromEntries(entries);
  team.update((roster) => deleteSpace(roster, space, "ben", { originals: [], forwardings }));
  const receipt = receipts.issue(team.roster, "cy");
  expect(team.update((roster) => receipts.apply(roster, receipt))).toBe(false);
  restored.update((roster) => receipts.apply(roster, receipt));
  const shortened = entries.map(([lane, sealed], index) => [lane, index < 10 ? "" : sealed]);
  expect(restored.roster.deletedSpaces[0].forwardings).toEqual(Object.fromEntries(shortened));
  restored.update((roster) => addDeleted(roster, team.roster));
  expect(restored.roster.deletedSpaces[0].forwardings).toEqual(forwardings);
});

it("a restored server repeats a deletion that a member's receipt names", () => {
  const { state, team, space } = sample();
  const restored = new Team(new Map(state));
  team.update((roster) => addDeleted(roster, { deletions: [{ space, page: "page", doneIn: "stream" }] }));
  restored.update((roster) => receipts.apply(roster, receipts.issue(team.roster, "ada")));
  expect(restored.roster.deletions).toBeUndefined();
  restored.update((roster) => receipts.apply(roster, receipts.issue(team.roster, "cy")));
  expect(restored.roster.deletions).toEqual([{ space, page: "page" }]);
  expect(restored.roster.shares).toMatchObject([{ isEnded: true }]);
});
