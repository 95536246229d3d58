import { jwtVerify } from "jose";
import { expect, test } from "vitest";
import { issueTopicsToken } from "../src/admin/endpoint/topics-token.js";

const secret = "0123456789abcdef0123456789abcdef";

test("a token names its user and lasts an hour, and the secret is trimmed as the provider trims it", async () => {
  const before = Date.now();
  const token = await issueTopicsToken({ secret: `${secret}\n`, user: "zoë" });
  const { payload } = await jwtVerify(token, new TextEncoder().encode(secret), { audience: "remuda-topics" });
  expect(payload.sub).toBe("zoë");
  expect(Number(payload.exp) * 1_000).toBeGreaterThanOrEqual(before + 3_600_000);
  expect(Number(payload.exp) * 1_000).toBeLessThanOrEqual(Date.now() + 3_601_000);
});

test.each([
  [{ secret: "too short to use" }, "`secret`"],
  [{ secret: undefined }, "`secret`"],
  [{ user: "" }, "`user`"],
  [{ user: "é".repeat(129) }, "`user`"],
  [{ user: 7 }, "`user`"],
  [{ lifetimeMs: 60 }, "`lifetimeMs`"],
  [{ lifetimeMs: Number.NaN }, "`lifetimeMs`"],
])("%o is refused without showing the secret", async (change, name) => {
  const error = await issueTopicsToken({ secret, user: "alice", ...change } as never).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "client/invalid-argument", message: expect.stringContaining(name) });
  expect(error.message).not.toMatch(/too short|0123/);
});
