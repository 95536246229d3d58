/** Who gets into a team wiki, and what a restored server learns from a browser. */
import { afterEach, describe, expect, it, vi } from "vitest";
import { Enforcer } from "../server/enforcer.mjs";
import { oidcSettings } from "../server/oidc.mjs";
import { Receipts } from "../server/receipts.mjs";
import { hash, joinRosters } from "../server/roster.mjs";
import { Team } from "../server/team.mjs";

const DAY_MS = 86_400_000;
const SESSIONS = { issuer: "https://id.example/", sessionMs: DAY_MS };
const browser = (id: string) => ({ token: id, holderKey: id, hpkeKey: id, label: id });
const account = (subject: string, email: string | null = null) => ({ issuer: SESSIONS.issuer, subject, email });
const later = (ms: number) => vi.setSystemTime(Date.now() + ms);
afterEach(() => void vi.useRealTimers());

/** Ada is the owner. Ben has two devices. */
function sample() {
  const state = new Map<string, string>();
  const team = new Team(state, SESSIONS);
  const as = (token: string) => team.authenticate(token);
  team.join(browser("ada"), "Ada", team.invite("owner"));
  team.join(browser("ben"), "Ben", team.invite("editor"));
  team.join(browser("phone"), "", team.deviceLink("ben", as("ben").device));
  return { state, team, as };
}

it("a restore applies the removals and roles of both rosters", () => {
  const { state, team, as } = sample();
  const other = new Team(new Map(state), SESSIONS);
  team.revokeDevice("phone", as("ben"));
  team.changeRights("ada", { role: "reader" });
  other.changeRights("ben", { removedAtMs: 1 });
  for (const joined of [joinRosters(team.roster, other.roster), joinRosters(other.roster, team.roster)]) {
    expect(joined.people).toMatchObject([{ role: "reader" }, { removedAtMs: 1 }]);
    expect(joined.devices.filter(({ revokedAtMs }) => revokedAtMs)).toMatchObject([{ id: "phone" }]);
  }
});

describe("an invite", () => {
  it("can be retried by its user, but not after a removal", () => {
    const { team } = sample();
    const code = team.invite("reader");
    for (const _ of [1, 2]) team.join(browser("cy"), "Cy", code);
    expect(team.roster.people.map(({ role }) => role)).toEqual(["owner", "editor", "reader"]);
    team.changeRights("cy", { removedAtMs: 1 });
    expect(() => team.join(browser("cy"), "Cy", code)).toThrow("was used");
  });

  it("stops working when cancelled, after seven days, or when its maker is no longer an owner", () => {
    const { team, as } = sample();
    const use = (code: string) => () => team.join(browser("cy"), "Cy", code);
    const cancelled = team.invite("editor");
    team.cancelLinks();
    const [old, orphan] = [team.invite("editor"), team.invite("editor", as("ada").device)];
    team.changeRights("ada", { role: "editor" });
    for (const code of [cancelled, orphan]) expect(use(code)).toThrow("cancelled");
    later(7 * DAY_MS + 1);
    expect(use(old)).toThrow("expired");
  });

  it("makes a new person, and stays unused in the browser of a present, removed or revoked member", () => {
    const { team, as } = sample();
    const code = team.invite("editor");
    const use = (id: string) => () => team.join(browser(id), "Cy", code);
    team.revokeDevice("phone", as("ben"));
    for (const id of ["ben", "phone"]) expect(use(id)).toThrow("belongs to Ben");
    team.changeRights("ben", { removedAtMs: 1 });
    expect(use("ben")).toThrow("belongs to Ben");
    expect(() => team.join(browser("ben"), "Cy", team.invite("owner"))).toThrow("belongs to Ben");
    expect(() => as("ben")).toThrow("no longer a member");
    use("new")();
    expect(as("new").person).toMatchObject({ id: "new", name: "Cy" });
  });
});

describe("a device", () => {
  it("takes its links and its recovery code along when it is lost, and stays out when its person returns", () => {
    const { team, as } = sample();
    const codes = [team.deviceLink("ben", as("ben").device), team.newRecoveryCode(as("ben"))];
    expect(() => team.revokeDevice("ada", as("ben"))).toThrow("Only an owner");
    team.revokeDevice("ben", as("phone"));
    for (const code of codes) expect(() => team.join(browser("thief"), "", code)).toThrow("cancelled");
    team.changeRights("ben", { removedAtMs: 1 });
    expect(() => as("phone")).toThrow("no longer a member");
    team.changeRights("ben", { removedAtMs: null });
    expect(as("phone").person.name).toBe("Ben");
    expect(() => as("ben")).toThrow("signed out");
  });

  it("leaves a working recovery code when it signs out, until its person is removed", () => {
    const { team, as } = sample();
    const code = team.newRecoveryCode(as("ben"));
    team.revokeDevice("ben", as("ben"));
    team.join(browser("new"), "", code.toUpperCase());
    expect(as("new").person.id).toBe("ben");
    team.changeRights("ben", { removedAtMs: 1 });
    expect(() => team.join(browser("newer"), "", code)).toThrow("no longer a member");
  });

  it("signs out by the hash of its token, which signs nobody in", () => {
    const { team, as } = sample();
    expect(() => as(hash("ben"))).toThrow("private");
    for (const token of ["ben", "ben", "unknown"]) team.signOut(hash(token));
    expect(() => as("ben")).toThrow("signed out");
    expect(as("phone").person.name).toBe("Ben");
  });

  it("never becomes another person's, and nobody takes another's name", () => {
    const { team, as } = sample();
    const code = team.deviceLink("ben", as("ben").device);
    for (const token of ["ada", "unknown"])
      expect(() => team.join({ ...browser("ada"), token }, "", code)).toThrow("belongs to Ada");
    expect(() => team.rename("ben", "ＡＤＡ")).toThrow("Another member");
  });

  it("of release 0.2.0 is a person with the same user of the stream", () => {
    const member = { name: "Ada", holderKey: "k", hpkeKey: "h", addedAtMs: 1, removedAtMs: null, isOwner: true };
    const team = new Team(
      new Map([["team", JSON.stringify({ version: 1, members: { [hash("t")]: member }, invites: {} })]]),
    );
    const { person, device } = team.authenticate("t");
    expect([device.id, team.members(person)]).toMatchObject(["k", [member]]);
  });
});

describe("an account", () => {
  it("must sign in again after its session, which a device link does not extend", () => {
    // This stops the clock.
    later(0);
    const { team, as } = sample();
    team.signIn(browser("ben"), "B", account("b"), null);
    expect(() => team.newRecoveryCode(as("ben"))).toThrow("need no recovery code");
    later(DAY_MS - 1_000);
    team.confirmAccount("ben");
    team.join(browser("tablet"), "", team.deviceLink("ben", as("ben").device));
    later(2_000);
    for (const token of ["ben", "tablet"]) expect(() => as(token)).toThrow("expired");
    expect(() => team.signIn(browser("ben"), "M", account("m"), "editor")).toThrow("another account");
    team.signIn(browser("ben"), "B", account("b"), null);
    expect([as("ben").person.name, as("ada").person.name]).toEqual(["Ben", "Ada"]);
  });

  it("of a removed person stays out, also under a new subject", () => {
    const { team } = sample();
    team.signIn(browser("ben"), "B", account("b", "ben@example.org"), null);
    team.changeRights("ben", { removedAtMs: 1 });
    for (const it of [account("b"), account("new", "ben@example.org")])
      expect(() => team.signIn(browser("new"), "B", it, "editor")).toThrow("no longer a member");
  });

  it.each([
    [{ "oidc-admit": ["*"] }, "needs both"],
    [{ "oidc-issuer": "http://id.example", "oidc-client": "c" }, "https"],
    [{ "oidc-issuer": "https://id.example", "oidc-client": "c", "oidc-role": "owner" }, "editor or reader"],
    [{ "oidc-issuer": "https://id.example", "oidc-client": "c", "oidc-admit": ["a.org,b.org"] }, "one domain"],
  ])("needs fitting flags: %o", (flags, message) => {
    expect(() => oidcSettings(flags)).toThrow(message);
  });
});

describe("a receipt", () => {
  const receipts = new Receipts("root", "stream");
  const apply = (team: Team, receipt: string) => team.update((roster) => receipts.apply(roster, receipt));

  it("repeats what a restored server has forgotten", () => {
    const { state, team, as } = sample();
    const restored = new Team(new Map(state), SESSIONS);
    team.signIn(browser("eve"), "Eve", account("e"), "editor");
    team.changeRights("eve", { removedAtMs: 1 });
    team.changeRights("ben", { role: "reader" });
    team.revokeDevice("phone", as("ben"));
    const receipt = receipts.issue({ ...team.roster, key: { streamId: "stream", generation: 3 } });
    expect(apply(restored, new Receipts("other", "stream").issue(team.roster))).toBe(false);
    expect([apply(restored, receipt), apply(restored, receipt)]).toEqual([true, false]);
    expect([restored.authenticate("ben").person.role, restored.roster.pending?.generation]).toEqual(["reader", 3]);
    expect(() => restored.authenticate("phone")).toThrow("signed out");
    expect(() => restored.signIn(browser("eve"), "Eve", account("e"), "editor")).toThrow("no longer a member");
  });

  it("undoes no later change", () => {
    const { team, as } = sample();
    team.revokeDevice("phone", as("ben"));
    team.changeRights("ben", { removedAtMs: 1 });
    const old = receipts.issue(team.roster);
    team.changeRights("ben", { removedAtMs: null });
    team.join(browser("phone"), "", team.deviceLink("ben"));
    expect(apply(team, old)).toBe(false);
  });
});

it("a removal that the provider missed is enforced for every device after a restart", async () => {
  vi.useFakeTimers();
  const { state, team } = sample();
  const users = new Set(["ada", "ben", "phone"]);
  const stream = {
    members: async () => [...users].map((user) => ({ user, isRemoved: false })),
    read: async () => ({ stream: { encryptionGeneration: 0n } }),
    addMember: async ({ user }: { user: string }) => users.add(user),
    removeMember: vi.fn(async (user: string) => users.delete(user)).mockRejectedValueOnce(new Error("down")),
  };
  team.changeRights("ben", { removedAtMs: 1 });
  await expect(new Enforcer(team, stream).settle()).rejects.toThrow("down");
  await new Enforcer(new Team(state), stream).settle();
  expect([[...users], team.roster.pending]).toEqual([["ada"], undefined]);
});
