/** The wiki on its own server and a self-hosted provider. */
import { FULL } from "../../support/machine.mjs";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

test("only invited people get in, and a removed member gets nothing new", { tag: "@quick" }, async ({
  team,
  visit,
}) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Plans", "Before the removal.");
  const link = await ada.invite();
  const ben = await team.join("Ben", link);
  await ben.sees("Before the removal.");
  expect(ben.page.url()).not.toContain("invite");

  await test.step("a visitor without a valid invite is refused", async () => {
    const stranger = await visit(team.url);
    await expect(stranger.part("blank")).toContainText("This wiki is private");
    await stranger.page.goto(link.replace("#", "?name=Eve#"));
    await expect(stranger.part("blank")).toContainText("it was used");
    const status = async (method: string, path: string, token: string) =>
      (await fetch(`${team.url}/app/${path}`, { method, headers: { authorization: `Bearer ${token}` } })).status;
    const member = await ben.token();
    expect(await status("GET", "members", member)).toBe(200);
    expect([await status("GET", "members", "none"), await status("POST", "access", "none")]).toEqual([403, 403]);
    for (const [method, path] of [
      ["POST", "invites"],
      ["DELETE", "invites"],
      ["PUT", "members/0"],
      ["DELETE", "members/0"],
      ["PUT", "members/0/role"],
      ["DELETE", "members/0/account"],
      ["POST", "members/0/device-link"],
    ]) {
      expect(await status(method, path, member), `${method} ${path}`).toBe(403);
    }
  });

  await test.step("two members compare their view of the history", async () => {
    await ben.part("title").fill("Our plans");
    await ben.verified();
    for (const member of [ada, ben]) {
      await member.part("badge").click();
      await member.part("compare").click();
    }
    await ada.part("their-code").fill("hello");
    await ada.page.keyboard.press("Enter");
    await expect(ada.part("compare-dialog").getByRole("alert")).toBeVisible();
    await ada.part("their-code").fill(await ben.part("my-code").inputValue());
    await ada.page.keyboard.press("Enter");
    await expect(ada.part("comparison")).toContainText("You both see the same history");
    for (const { page } of [ada, ben]) await page.keyboard.press("Escape");
  });

  await test.step("an edit that can no longer be sent is reported", async () => {
    await team.stop();
    await ben.context.setOffline(true);
    await ben.write("Too late.");
    await team.start();
    await ada.remove("Ben");
    await ben.context.setOffline(false);
    await expect(ben.part("note")).toContainText("no longer a member");
    await expect(ben.part("badge-text")).toHaveText("Not saved");
    await expect(ben.editor).toHaveAttribute("contenteditable", "false");
  });

  await ada.write("After the removal.");
  await ada.verified();
  const later = await ada.invite();
  const address = ada.page.url();
  await ada.page.goto("about:blank");
  const joan = await team.join("Joan", later);
  await expect(joan.editor.locator("p")).toHaveText(["Before the removal.", "After the removal."]);
  await ben.page.reload();
  await expect(ben.part("note")).toContainText("no longer a member");
  await expect(ben.editor.locator("p")).toHaveText(["Before the removal.", "Too late."]);

  await test.step("an owner lets a removed member back in, with the unsent edit", async () => {
    await ada.page.goto(address);
    await ada.part("members").click();
    await ada.page.getByLabel("Let Ben back in").click();
    await expect(ada.page.getByLabel("Remove Ben")).toBeVisible();
    await ben.page.reload();
    await ben.sees("After the removal.");
    await joan.sees("Too late.");
  });
});

test("pages written offline stay apart, survive a reload, and open from their links", async ({ team }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ben.addPage("Welcome");
  await ben.addPage("Unopened", "Written by Ben.");
  await ada.part("find").click();
  await ada.part("finder-input").fill("Written by Ben");
  await expect(ada.part("found")).toContainText("Unopened");
  await expect(ada.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await Promise.all([ada.verified(), ben.verified()]);

  await team.stop();
  await ada.page.keyboard.press("Enter");
  await ada.sees("Written by Ben.");
  await ada.write("Written on the train.");
  await ada.addPage("Salaries", "Ada’s page.");
  await ben.addPage("Party", "Ben’s page.");
  await ada.part("share").click();
  await ben.page.goto(await ada.part("share-link").inputValue());
  await expect(ben.part("blank")).toContainText("as soon as it reaches this device");
  await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
  await ada.page.goto(`${team.url}/wiki.html`);
  await expect(ada.part("title")).toHaveValue("Welcome");

  await team.start();
  await ben.sees("Ada’s page.");
  await ben.open("Written on the train");
  await ada.open("Party");
  await expect(ada.editor).toHaveText("Ben’s page.");
  await ada.page.goto(`${team.url}/wiki.html#/0123456789ab`);
  await expect(ada.part("blank")).toContainText("Page not found");
});

test("after a restore from before a removal, the recovered wiki has the newest text", async ({ team, programs }) => {
  test.skip(!FULL, "three browsers and two restarts; recovery.spec.ts covers the flow");
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Handbook", "Before the backup.");
  await ada.verified();
  const addImage = async (width: number): Promise<void> => {
    const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="9"/>`;
    await ada.paste({ "text/html": `<img alt="${width}" src="data:image/svg+xml;base64,${btoa(svg)}">` });
  };
  await addImage(11);
  await ada.comment("Signed.");
  await ada.verified();
  await (await team.join("Eve", await ada.invite())).context.close();
  await (await team.join("Ben", await ada.invite())).context.close();
  await (await team.open(await ada.deviceLink())).context.close();
  await team.stop();
  const shell = async (script: string) => expect((await programs.run(["sh", "-ec", script])).code).toBe(0);
  await shell("mkdir backup && cp -r data wiki backup");
  await team.start();
  await ada.remove("Eve");
  await ada.write("After the backup.");
  await addImage(12);
  await ada.verified();
  await team.stop();
  await shell("rm -r data wiki && mv backup/* .");

  await team.startProvider();
  const listed = await team.recover();
  expect(listed).toMatchObject({ code: 1, stdout: expect.stringMatching(/member .*"Eve"/) });
  const [, phone] = listed.stdout.match(/(?<=device {2})\w+/g) ?? [];
  expect(await team.recover("--remove", "Eva", "--yes")).toMatchObject({ code: 1 });
  expect(await team.recover("--remove", "Eve", "--revoke", phone, "--role", "Ben=reader", "--yes")).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/"Ada"\n {2}device .*\nremoved .*"Eve"\nreader .*"Ben"/),
  });
  await ada.editor.blur();
  await team.startServer();
  // The open tab reloads by itself, because nobody is writing in it.
  await ada.page.waitForEvent("load", { timeout: 60_000 });
  await ada.connected();
  await ada.write("After the restore.");
  await addImage(13);
  await ada.verified();
  const cy = await team.join("Cy", await ada.invite());
  await expect(cy.editor.locator("p")).toHaveText(["Before the backup.", "After the backup.", "After the restore."]);
  await expect(cy.page.locator(".byline")).toHaveText("Ada verified");
  for (const width of [11, 12, 13])
    await expect(cy.editor.getByAltText(`${width}`)).toHaveJSProperty("naturalWidth", width);
});
