import { expect, test } from "vitest";
import { knowsUser, planStart, type Reply, type StoredAccess } from "../src/access/start/start-plan.js";

const REPLIES: Reply[] = ["slow", "outage", "refusal", "hidden-redirect", "not-asked"];
const ASK = "endpoint";
const OWN = "stored";
const HOLD = "stored-unconfirmed";
const DENY = "stored-refusal";
const NONE = "nothing-stored";
const access = (owner: StoredAccess["owner"], more = {}) => ({ owner, hasToken: false, isRefused: false, ...more });
const MODES = ["offline", "show", "hide"] as const;

test.each([
  ["nothing", null, MODES, [ASK, ASK, ASK, ASK, NONE]],
  ["another token's", access("foreign"), MODES, [ASK, ASK, ASK, ASK, NONE]],
  ["another token's, refused", access("foreign", { isRefused: true }), MODES, [ASK, ASK, ASK, ASK, NONE]],
  ["this token's", access("own", { hasToken: true }), MODES, [OWN, OWN, ASK, OWN, OWN]],
  ["this token's, refused", access("own", { hasToken: true, isRefused: true }), MODES, [ASK, DENY, ASK, DENY, OWN]],
  ["the named user's, of an early release", access("own"), MODES, [OWN, OWN, ASK, ASK, OWN]],
  ["a cookie's", access("unconfirmed"), ["offline"], [ASK, HOLD, ASK, ASK, HOLD]],
  ["a cookie's, with `show`", access("unconfirmed"), ["show"], [HOLD, HOLD, ASK, ASK, HOLD]],
  ["a cookie's, with `hide`", access("unconfirmed"), ["hide"], [ASK, ASK, ASK, ASK, HOLD]],
  ["a cookie's, refused", access("unconfirmed", { isRefused: true }), MODES, [ASK, DENY, ASK, ASK, HOLD]],
] as const)("stored access: %s", (_, stored, modes, plans) => {
  for (const mode of modes) expect(REPLIES.map((reply) => planStart(reply, stored, mode))).toEqual(plans);
});

test.each([
  [{}, "ada", false],
  [{}, undefined, true],
  [{ user: "ada" }, "ada", true],
  [{ credentials: "omit" }, "ada", true],
  [{ token: "new" }, "ada", false],
  [{ token: "new", user: "ada" }, "ada", true],
] as const)("with the options %j and the cached user %s, the page knows its user: %s", (options, user, isKnown) => {
  expect(knowsUser(options, user)).toBe(isKnown);
});
