/** People in a team wiki: their devices, their roles, and their ways back in. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "remuda";
import { putFile } from "remuda/files";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { freePort } from "../support/ports.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import type { Member } from "../support/wiki.js";
import { test } from "../support/wiki-team.js";

async function clearSiteData({ context, page }: Member): Promise<void> {
  const { origin } = new URL(page.url());
  await page.goto("about:blank");
  await (await context.newCDPSession(page)).send("Storage.clearDataForOrigin", { origin, storageTypes: "all" });
  await page.goto(origin);
  await expect(page.getByTestId("blank")).toContainText("This wiki is private");
}

async function setRole(owner: Member, name: string, role: string): Promise<void> {
  await owner.manage(name);
  await owner.part("role").selectOption(role);
  await owner.part("change-role").press("Enter");
  await expect(owner.part("devices-dialog")).toContainText("The role now applies");
  await owner.closeDialogs();
}

test("a person has several devices under one verified name, and revokes a lost one", async ({ team }) => {
  const laptop = await team.join("Ada <b>", team.ownerLink);
  await laptop.addPage("Plans", "From the laptop.");
  await laptop.comment("First.");
  await expect(laptop.page.locator("body")).toHaveAttribute("data-storage", /persisted|refused/);
  const phone = await team.open(await laptop.deviceLink());
  await phone.comment("Second.");
  await expect(laptop.page.locator(".byline")).toHaveText(["Ada <b> verified", "Ada <b> verified"]);

  await phone.part("members").press("Enter");
  await expect(phone.part("member")).toHaveCount(1);
  await phone.part("my-devices").press("Enter");
  await phone.part("link-device").press("Enter");
  await phone.part("new-recovery-code").press("Enter");
  await expect(phone.part("recovery-code")).toBeVisible();
  await look(phone.page, "devices");
  await phone.part("revoke-device").press("Enter");
  await phone.part("accept").press("Enter");
  await expect(phone.part("question-dialog")).toHaveCount(0);
  await expect(phone.part("device")).toHaveCount(1);
  await expect(phone.part("devices-dialog").locator(":focus")).toHaveCount(1);
  await phone.closeDialogs();
  await phone.write("After the loss.");
  await phone.verified();
  await expect(laptop.part("note")).toContainText("This device was signed out");
  await expect(laptop.editor).toHaveText("From the laptop.");
  await expect(phone.page.locator(".byline")).toHaveText(["Ada <b> verified", "Ada <b> verified"]);
});

test("clearing site data locks nobody out, and a removal covers every device", async ({ team }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Plans", "Before.");
  const ben = await team.join("Ben", await ada.invite());

  await test.step("the owner returns with her recovery code", async () => {
    await ada.part("protect").press("Enter");
    await ada.part("new-recovery-code").press("Enter");
    const code = await ada.part("recovery-code").inputValue();
    await expect(ada.part("protect")).toBeHidden();
    await ada.verified();
    await clearSiteData(ada);
    await ada.part("sign-in-code").fill("wrong");
    await ada.page.keyboard.press("Enter");
    await expect(ada.part("blank").getByRole("alert")).toContainText("not valid");
    await look(ada.page, "sign-in");
    await ada.part("sign-in-code").fill(` ${code} `);
    await ada.page.keyboard.press("Enter");
    await ada.sees("Before.");
  });

  await test.step("without one, she returns by the server's command, and a member by her link", async () => {
    await clearSiteData(ada);
    await ada.page.goto(/\S+#device=\S+/.exec(await team.restartServer(["--sign-in", "Ada"]))?.[0] ?? "");
    await ada.connected();
    await clearSiteData(ben);
    await ben.page.goto(await ada.deviceLink("Ben"));
    await ben.sees("Before.");
  });

  const phone = await team.open(await ben.deviceLink());
  const unused = await ben.deviceLink();
  await ada.manage("Ben");
  await expect(ada.part("member")).toHaveCount(2);
  await expect(ada.part("device")).toHaveCount(3);
  await look(ada.page, "manage");
  await ada.page.keyboard.press("Escape");
  await look(ada.page, "team-members");
  await ada.closeDialogs();
  await ada.remove("Ben");
  await ada.write("After.");
  await ada.verified();
  for (const device of [ben, phone]) {
    await expect(device.part("note")).toContainText("no longer a member");
    await expect(device.editor).toHaveText("Before.");
  }
  await ben.page.goto(unused);
  await expect(ben.part("blank")).toContainText("not valid");

  await test.step("signing out deletes the wiki from the browser", async () => {
    const indexes = async (): Promise<unknown[]> =>
      (await phone.page.evaluate(() => indexedDB.databases())).filter(({ name }) => name?.endsWith("-pages"));
    expect(await indexes(), "a removed member can still search the stored pages").toHaveLength(1);
    await phone.part("sign-in-again").press("Enter");
    await look(phone.page, "sign-in-again");
    await phone.part("sign-out").press("Enter");
    await phone.part("accept").press("Enter");
    await expect(phone.part("blank")).toContainText("This wiki is private");
    expect(await indexes()).toEqual([]);
    await phone.page.goto(await ada.invite());
    await phone.part("my-name").fill("Cy");
    await phone.page.keyboard.press("Enter");
    await phone.sees("After.");
  });
});

test("the provider enforces the read-only role, and a new role applies at once", async ({ team, programs }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite("reader"));
  await expect(ben.part("blank")).toHaveText("No pages yet");
  await ada.addPage("Plans", "By Ada.");
  await ada.addPage("Empty");
  await ben.sees("By Ada.");
  await ben.open("Empty");
  await expect(ben.part("badge-text")).toHaveText("Read only");
  await ben.open("Plans");
  await expect(ben.editor).toHaveAttribute("contenteditable", "false");
  await expect(ben.part("add-page")).toBeDisabled();
  await ben.part("more").click();
  await expect(ben.page.getByRole("menuitem")).toHaveText([/history/, /Export as/, /Print/, /Export the whole/]);
  await look(ben.page, "reader");
  await ben.page.keyboard.press("Escape");

  const script = await programs.own(connect(`${team.url}/app/access`, { token: await ben.token(), storage: "memory" }));
  const lane = (await ben.part("article").getAttribute("data-lane")) ?? "";
  const append = async () => (await script.append({ lane, payload: "x" })).durable;
  await expect(append()).rejects.toMatchObject({ code: "provider/verb-denied" });
  await expect(putFile(script, "x", { lane })).rejects.toMatchObject({ code: "client/file-denied" });

  await setRole(ada, "Ben", "editor");
  await expect(ben.editor).toHaveAttribute("contenteditable", "true");
  await ben.write("By Ben.");
  await ada.open("Plans");
  await ada.sees("By Ben.");
  await putFile(script, "x", { lane });

  await test.step("a writer's grant ends with the role, and an unsent edit waits for the next one", async () => {
    await ben.context.setOffline(true);
    await team.stop();
    await ben.write("Unsent.");
    await team.start();
    await setRole(ada, "Ben", "reader");
    await expect(putFile(script, "y", { lane })).rejects.toMatchObject({ code: "client/file-denied" });
    await ben.context.setOffline(false);
    await expect(ben.part("note")).toContainText("you may only read", { timeout: 30_000 });
    await expect(ben.part("badge-text")).toHaveText("Not saved");
    await expect(ada.editor).not.toContainText("Unsent.");
    await setRole(ada, "Ben", "owner");
    await ada.sees("Unsent.");
    await ben.verified();
    await ben.remove("Ada");
    await expect(ada.part("note")).toContainText("no longer a member");
  });
});

test("a name that a browser claims does not become verified", async ({ team }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Plans", "Written by Ada, at some length.");
  await ada.comment("Hers.");
  const ben = await team.join("Ben", await ada.invite());
  await ben.sees("Written by Ada");
  // With the service out of reach, the page believes the stored member.
  await ben.context.route("**/app/{session,members}", (route) => route.abort());
  await ben.page.evaluate(() => {
    const stored = (name: string) => Object.entries(localStorage).find(([key]) => key.endsWith(name)) ?? [];
    const [member] = JSON.parse(stored(" members")[1]);
    localStorage.setItem(stored(" joined")[0], JSON.stringify({ member }));
  });
  await ben.page.reload();
  await ben.comment("Forged.");
  await ben.write("Written by Ben.");
  await expect(ada.page.locator(".byline")).toHaveText(["Ada verified", "Ada not verified, added by Ben"]);
  await ada.sees("Written by Ben.");
  await ben.verified();
  await look(ada.page, "bylines");
  await ada.editor.click();
  await ada.page.keyboard.press("Control+a");
  await ada.page.keyboard.press("Delete");
  await ada.verified();
  await ada.menu("history");
  await expect(ada.part("versions").locator("option")).toHaveText([/· Ben$/, /· Ada$/]);
  await expect(ada.part("version-authors")).toContainText("Edited by Ben verified");
  await look(ada.page, "history");
});

test("a restored server learns of later removals from a member's browser", async ({ team, programs }) => {
  test.skip(!FULL, "runs with --full");
  const shell = async (script: string) => expect((await programs.run(["sh", "-ec", script])).code).toBe(0);
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Handbook", "Before the backup.");
  const eve = await team.join("Eve", await ada.invite());
  await eve.sees("Before the backup.");
  await eve.page.goto("about:blank");
  await team.stop();
  await shell("mkdir backup && cp -r data wiki backup");
  await team.start();
  await ada.remove("Eve");
  await ada.write("After the backup.");
  await ada.verified();
  await team.stop();
  await shell("rm -r data wiki && mv backup/* .");
  await team.start();

  await ada.page.reload();
  await ada.connected();
  const cy = await team.join("Cy", await ada.invite());
  await cy.sees("After the backup.");
  await eve.page.goto(team.url);
  await expect(eve.part("note")).toContainText("no longer a member");
  await expect(eve.editor).toHaveText("Before the backup.");
});

test("people sign in through OpenID Connect", async ({ team, programs, visit }) => {
  test.skip(!FULL, "runs with --full");
  const program = join(ROOT, "tests-wasm/e2e/support/identity-provider.mjs");
  const issuer = await programs.start([process.execPath, program, String(await freePort()), `${team.url}/wiki.html`]);
  const configure = (...flags: string[]) =>
    team.restartServer(["--oidc-issuer", issuer.url, "--oidc-client", "wiki", ...flags], {
      WIKI_OIDC_SECRET: "secret",
    });
  const signIn = async (member: Member, login: string, button = "sign-in-account"): Promise<Member> => {
    await member.context.clearCookies();
    await member.part(button).press("Enter");
    await member.page.locator("[name=login]").fill(login);
    await member.page.keyboard.press("Enter");
    return member;
  };
  const ada = await team.join("Ada", team.ownerLink);
  await configure();
  await ada.page.reload();
  await ada.addPage("First");
  await ada.addPage("Plans", "Before.");
  await ada.verified();
  const address = ada.page.url();
  const ben = await visit(address);

  await test.step("by default, only a member's linked account gets in", async () => {
    await expect((await signIn(ben, "")).part("blank")).toContainText("access_denied");
    await expect((await signIn(ben, "Ben@example.org")).part("blank")).toContainText("belongs to no member");
    await look(ben.page, "sign-in-account");
    await ada.manage();
    await (await signIn(ada, "ada@example.org", "link-account")).sees("Before.");
    await clearSiteData(ada);
    await (await signIn(ada, "ada@example.org")).connected();
    await ada.manage();
    await expect(ada.part("devices-dialog")).toContainText("Signs in as ada@example.org");
    await look(ada.page, "account");
    await ada.closeDialogs();
  });

  await test.step("with --oidc-admit, a verified address of the domain joins", async () => {
    await configure("--oidc-admit", "example.org");
    for (const login of ["Unconfirmed@example.org", "Ben@notexample.org"])
      await expect((await signIn(ben, login)).part("blank")).toContainText("belongs to no member");
    await (await signIn(ben, "Ben@example.org")).sees("Before.");
    expect(ben.page.url()).toBe(address);
    await ben.connected();
  });

  await test.step("an edit outlasts an expired session", async () => {
    await team.stop();
    await ben.write("Unsent.");
    await expect(ben.part("badge-text")).toHaveText("Offline, saved here");
    const path = join(programs.folder, "wiki/team.json");
    const roster = JSON.parse(readFileSync(path, "utf8"));
    roster.devices.at(-1).signedInAtMs -= 31 * 86_400_000;
    writeFileSync(path, JSON.stringify(roster));
    await team.start();
    await ben.page.reload();
    await expect(ben.part("note")).toContainText("Your session has expired");
    await ben.part("sign-in-again").press("Enter");
    await signIn(ben, "Ben@example.org");
    await ada.open("Plans");
    await ada.sees("Unsent.");
  });

  await test.step("an answer that was meant for another browser signs nobody in", async () => {
    const post = async (path: string, key: string, more = {}) =>
      fetch(`${team.url}/app/oidc/${path}`, {
        method: "POST",
        headers: { authorization: `Bearer ${key}` },
        body: JSON.stringify({ holderKey: key, hpkeKey: key, ...more }),
      });
    const { url } = await (await post("begin", "a".repeat(64), { mode: "online" })).json();
    const redirect = await ben.context.request.get(url, { maxRedirects: 0 });
    const query = new URL(redirect.headers().location).search;
    expect(query).toContain("code=");
    expect((await post("finish", "b".repeat(64), { query })).status).toBe(403);
  });

  await test.step("a removed person stays out, and members work while the issuer is down", async () => {
    await ada.remove("Ben");
    await clearSiteData(ben);
    await expect((await signIn(ben, "Ben@example.org")).part("blank")).toContainText("no longer a member");
    await issuer.end();
    await configure();
    await ben.part("sign-in-account").click();
    await expect(ben.part("blank")).toContainText("does not answer");
    await ada.page.reload();
    await ada.write("After.");
    await ada.verified();
  });
});
