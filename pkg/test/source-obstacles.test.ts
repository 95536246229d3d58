import { expect, test } from "vitest";
import "./stepped-clock.js";
import { SourceObstacles } from "../src/runtime/source-obstacles.js";

/** A tab whose token function gives these tokens in turn. */
function openTab(...tokens: string[]) {
  const named = new Map();
  const context = { callPage: async () => tokens.shift(), setObstacle: (name, it) => named.set(name, it) };
  return { named, obstacles: new SourceObstacles({ hasToken: true }, context as never) };
}

test.each([
  ["has only its old token", ["a", "a", "a"], "b", true],
  ["has a new token that is refused too", ["a", "c", "c"], "b", false],
  ["has the follower's token", ["a", "a", "a"], "a", false],
])("a follower decides whether to replace a leader that %s", async (_, tokens, own, replaces) => {
  const { named, obstacles } = openTab(...tokens);
  await obstacles.token(await obstacles.token(await obstacles.token()));
  obstacles.setTokenRefused(true);
  const obstacle = named.get("authorization");
  const alternative = obstacle && (await openTab(own).obstacles.alternative("authorization", obstacle.detail));
  expect(Boolean(alternative)).toBe(replaces);
});
