/** The `team-wiki` fixture: the folders of the wiki server and of its provider, and the owner's browser. */
import { cpSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { type Locator, type Page, test } from "@playwright/test";
import { DEMO_PAGES } from "../support/pages.js";
import { ROOT } from "../support/root.js";
import { expect } from "../support/test.js";
import { Member } from "../support/wiki.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { createFile } from "./folder.js";

export const PLANS = ["Before the removal.", "Written by Ben.", "After the removal.", "Written offline."];

/** The page "Minutes" has this property, this formatted text and this unsent comment. */
export const PROPERTY = ["status", "agreed"];
export const FORMATTED = "m<sup>2</sup> of H<sub>2</sub>O, <mark>marked</mark>";
export const DRAFT = "An unsent comment.";

const LOGO = '<svg xmlns="http://www.w3.org/2000/svg" width="20" height="20"/>';

export type TeamWikiExpected = Awaited<ReturnType<typeof captureTeamWiki>>;

/** The server serves the folder `dist` beside its own, so a copy of it runs beside the prepared pages. */
export function startWikiServer(deployment: Deployment, ...more: string[]) {
  const { providerUrl, port, origin, pages } = deployment;
  const www = test.info().outputPath("www");
  cpSync(join(ROOT, "www/server"), join(www, "server"), { recursive: true });
  if (!existsSync(join(www, "dist"))) symlinkSync(pages, join(www, "dist"));
  const flags = ["--provider", providerUrl, "--data", "wiki", "--port", `${port}`, "--url", origin];
  return deployment.start([process.execPath, join(www, "server/main.mjs"), ...flags, ...more], /The wiki is at/);
}

/** Runs the server's command with flags that make it exit, and returns its output. */
export function runWikiCommand(deployment: Deployment, ...flags: string[]): Promise<string> {
  const site = ["--provider", deployment.providerUrl, "--data", "wiki"];
  return deployment.node(join(ROOT, "www/server/main.mjs"), ...site, ...flags);
}

export async function joinWiki(page: Page, name: string, link: string): Promise<Member> {
  const member = new Member(page.context(), page);
  await page.goto(link);
  await member.part("my-name").fill(name);
  await page.keyboard.press("Enter");
  await member.connected();
  return member;
}

export const properties = ({ editor }: Member): Locator => editor.locator("[data-kind=properties]").locator("th, td");

/** The text and the credits of each version of the open page, newest first. */
export async function readVersions(member: Member): Promise<{ text: string; credits: string }[]> {
  await member.menu("history");
  await expect(member.part("versions")).toBeVisible();
  const versions = [];
  for (let index = 0; index < (await member.part("versions").locator("option").count()); index++) {
    await member.part("versions").selectOption({ index });
    const [text, credits] = [member.part("version-preview"), member.part("version-authors")];
    versions.push({ text: await text.textContent(), credits: await credits.textContent() });
  }
  await member.closeDialogs();
  return versions;
}

export async function captureTeamWiki(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: DEMO_PAGES, hasHost: true });
  const host = await deployment.host();
  const server = await startWikiServer(deployment);
  const ada = await joinWiki(deployment.page, "Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  await ada.addPage("Plans", PLANS[0]);
  const ben = await joinWiki(await deployment.otherBrowser(), "Ben", await ada.invite());
  await ben.sees(PLANS[0]);
  await ben.write(PLANS[1]);
  await ada.sees(PLANS[1]);
  await ben.addPage("Minutes", "Ben’s page.");
  await ben.verified();
  await ben.context.close();
  await ada.remove("Ben");
  await ada.write(PLANS[2]);
  await ada.verified();

  const phonePage = await deployment.otherBrowser();
  const phone = new Member(phonePage.context(), phonePage);
  await phonePage.goto(await ada.deviceLink());
  await phone.connected();
  await phone.open("Minutes");
  await phone.write("The logo: ");
  await phone.paste({ "text/plain": `![Logo](data:image/svg+xml;base64,${btoa(LOGO)})` });
  await expect(phone.editor.locator("img[data-file]")).toHaveCount(1);
  await phone.menu("add-property");
  await expect(phone.editor).toBeFocused();
  await phonePage.keyboard.insertText(PROPERTY[0]);
  await phonePage.keyboard.press("Tab");
  await phonePage.keyboard.insertText(PROPERTY[1]);
  await expect(properties(phone)).toHaveText(PROPERTY);
  await phone.comment("From the phone.");
  await phone.verified();
  const [download] = await Promise.all([phonePage.waitForEvent("download"), phone.menu("export-all")]);
  createFile(join(fixture, "export.zip"), readFileSync(await download.path()));
  await phone.context.close();

  // The first edit of a visit saves a version, which holds only its differences from the phone's.
  await ada.open("Minutes");
  await expect(properties(ada)).toHaveText(PROPERTY);
  await ada.write("Area: ");
  await ada.paste({ "text/html": `<p>${FORMATTED}</p>` });
  await ada.part("comment-text").fill(DRAFT);
  await ada.verified();
  const versions = await readVersions(ada);
  await ada.open("Plans");
  await ada.manage();
  await ada.part("new-recovery-code").click();
  const recoveryCode = await ada.part("recovery-code").inputValue();
  await ada.closeDialogs();
  const expected = { recoveryCode, versions, invite: await ada.invite() };

  // This is the one provider folder that was not shut down cleanly.
  await host.end("SIGKILL");
  await ada.write(PLANS[3]);
  await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
  await ada.page.reload();
  await ada.sees(PLANS[3]);
  await saveBrowser(fixture, ada.page, deployment.origin);
  await server.end();
  deployment.save(fixture, ["provider", "wiki"], expected);
  return expected;
}
