/** An account that its identity provider has disabled loses access within a day, and no other member signs in again. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { createGuestLink } from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

const PROGRAM = join(ROOT, "tests-wasm/e2e/support/identity-provider.mjs");
/** A grant lasts one hour more. */
const ALMOST_A_DAY_MS = 23 * 3_600_000;

/** Makes every sign-in and confirmation older. */
function age(folder: string): void {
  const path = join(folder, "wiki/team.json");
  const earlier = (key: string, value: number): number =>
    ["signedInAtMs", "confirmedAtMs"].includes(key) ? value - ALMOST_A_DAY_MS : value;
  writeFileSync(`${path}.aged`, JSON.stringify(JSON.parse(readFileSync(path, "utf8"), earlier)));
  renameSync(`${path}.aged`, path);
}

for (const [tokens, title] of [
  ["refresh", "with refresh tokens"],
  ["expiring", "with refresh tokens that expire before their check"],
  ["refused", "at an issuer that refuses to give refresh tokens"],
])
  test(`a disabled account loses access within a day, ${title}`, async ({ team, programs, visit }) => {
    const port = String(await freePort());
    const issuer = await programs.start([process.execPath, PROGRAM, port, `${team.url}/wiki.html`, tokens]);
    const flags = ["--oidc-issuer", issuer.url, "--oidc-client", "wiki", "--oidc-admit", "example.org"];
    await team.restartServer(flags, { WIKI_OIDC_SECRET: "secret" });
    const enter = async (login: string): Promise<Member> => {
      const member = await visit(team.url);
      await member.part("sign-in-account").click();
      await member.page.locator("[name=login]").fill(login);
      await member.page.keyboard.press("Enter");
      await member.connected();
      return member;
    };
    const ada = await enter("Ada@example.org");
    const ben = await enter("Ben@example.org");
    await ben.addPage("Plans", "Before.");
    await ben.verified();
    const link = await createGuestLink(ben);
    await ada.open("Plans");
    await ada.sees("Before.");
    await ada.part("find").focus();
    // With a refresh token, Ada needs no session at the issuer.
    if (tokens === "refresh") await ada.context.clearCookies();

    // The pages may be at the issuer when the test calls the server.
    const [adaToken, benToken] = [await ada.token(), await ben.token()];
    const statusOf = async (token: string, method: string, path: string): Promise<number> =>
      (await fetch(`${team.url}/app/${path}`, { method, headers: { authorization: `Bearer ${token}` } })).status;

    await fetch(`${issuer.url}/disable/Ben@example.org`, { method: "POST" });
    for (let day = 0; day < 2; day++) {
      age(programs.folder);
      expect(await statusOf(benToken, "POST", "access")).toBe(401);
      await expect.poll(() => statusOf(adaToken, "GET", "members")).toBe(200);
      await expect(async () => {
        await ada.connected();
        await ada.sees("Before.");
      }).toPass();
    }
    await ada.write("After.");
    await ada.verified();
    await expect(ben.part("sign-in-again")).toBeVisible();
    await ben.page.reload();
    await expect(ben.part("note")).toContainText("has not confirmed your account");
    // Ben's last grant has not aged, so it still runs. He gets no other.
    expect(await statusOf(benToken, "POST", "access")).toBe(401);
    await look(ben.page, "account-disabled");
    if (tokens !== "refused") await expect((await visit(link)).part("blank")).toContainText("its sender has signed in");
  });
