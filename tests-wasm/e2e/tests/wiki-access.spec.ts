/** What guests, newcomers and former members get, and what the badge says of other tabs and outages. */
import { connect } from "remuda";
import { listFiles } from "remuda/files";
import { storedText } from "../support/browser-traces.js";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { Member } from "../support/wiki.js";
import {
  addImage,
  addPageIn,
  call,
  createGuestLink,
  createSpace,
  seesImage,
  setRoles,
} from "../support/wiki-spaces.js";
import { test } from "../support/wiki-team.js";

test.describe.configure({ timeout: 240_000 });
test.use({ actionTimeout: 60_000 });

/** Every record and file that a new holder of a guest link can read. */
async function readAsGuest(link: string): Promise<{ text: string; files: number; lanes: number }> {
  const [, token] = link.split("#guest=");
  const remuda = await connect(new URL("app/guest/access", link).href, { token, storage: "memory" });
  const found = { text: "", files: 0, lanes: 0 };
  try {
    const records = remuda.subscribe({ lanes: "all", from: "start", onGap: "accept" });
    await records.caughtUp();
    for (const item of await records.read(0n, 1 << 24))
      if (item.kind === "record" && item.payload) found.text += Buffer.from(item.payload).toString();
    for await (const _ of listFiles(remuda)) found.files++;
    for await (const _ of remuda.lanes()) found.lanes++;
    return found;
  } finally {
    await remuda.close();
  }
}

async function openTab({ context, page }: Member): Promise<Member> {
  const tab = new Member(context, await context.newPage());
  await tab.page.goto(page.url());
  await tab.connected();
  return tab;
}

test("a guest gets only the present text and files, and follows links within the page", async ({ team, visit }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Offer for Quokka");
  const address = ada.page.url();
  const filler = "<p>Filler.</p>".repeat(60);
  const links = `<a href="${address}#terms">Whole address</a> <a href="${new URL(address).hash}#terms">Short address</a>`;
  await ada.paste({ "text/html": `<p>${links}</p>${filler}<h2>Terms</h2><h2>Wombat</h2>${filler}` });
  await ada.write("They are cheapskates.");
  await addImage(ada, 11);
  await ada.verified();
  const link = await createGuestLink(ada);
  const preview = await visit(link);
  await seesImage(preview, 11);
  expect(await readAsGuest(link)).toMatchObject({ text: expect.stringContaining("cheapskates"), files: 1 });

  for (const [old, heading] of [
    ["Terms", "Conditions"],
    ["Wombat", "Prices"],
  ]) {
    await ada.editor.getByRole("heading", { name: old }).click({ clickCount: 3 });
    await ada.page.keyboard.insertText(heading);
  }
  await ada.editor.getByText("cheapskates").click({ clickCount: 3 });
  await ada.page.keyboard.insertText("We look forward to it.");
  await ada.part("title").fill("Offer");
  await ada.verified();
  const present = await readAsGuest(link);
  expect(present).toMatchObject({ text: expect.stringContaining("We look forward to it."), files: 0 });
  expect(present.text).not.toMatch(/cheapskates|quokka|wombat/i);

  await test.step("a visit to an unchanged page writes nothing, also after a restart", async () => {
    await team.restartServer([]);
    expect(await readAsGuest(link)).toEqual(present);
  });

  await test.step("an open page follows the new copy", async () => {
    await ada.write("Kind regards.");
    await addImage(ada, 12);
    await preview.sees("Kind regards.");
    await seesImage(preview, 12);
    await preview.verified();
  });

  const guest = await visit(link);
  await seesImage(guest, 12);
  const heading = guest.editor.getByRole("heading", { name: "Conditions" });
  for (const name of ["Whole address", "Short address"]) {
    await guest.editor.getByText(name).scrollIntoViewIfNeeded();
    await expect(heading).not.toBeInViewport();
    await guest.editor.getByText(name).click();
    await expect(heading).toBeInViewport();
  }
  expect(guest.page.url()).toBe(link);
});

test("an invite makes a new person in the browser of a removed or present member", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Welcome", "For everybody.");
  const browser = await team.join("Ben", await ada.invite());
  await createSpace(browser, "Diary");
  await addPageIn(browser, "Diary", "Monday", "Private thoughts.");
  await browser.verified();
  await ada.remove("Ben");

  for (const [former, name] of [
    ["Ben", "Cy"],
    ["Cy", "Dee"],
  ]) {
    const invite = await ada.invite();
    await browser.page.goto(invite);
    await expect(browser.part("join-dialog")).toContainText(`This browser belongs to ${former}`);
    await look(browser.page, "join-as-another");
    await browser.part("stay").click();
    await browser.sees("For everybody.");

    await browser.page.goto(invite);
    await browser.part("my-name").fill(name);
    await browser.page.keyboard.press("Enter");
    await browser.connected();
    await browser.write(`${name} was here.`);
    await ada.sees(`${name} was here.`);
    const session = await (await call(browser, "POST", "session", {})).json();
    expect(session).toMatchObject({ member: { name }, spaces: [] });
    expect(await storedText(browser.page)).not.toContain("Diary");
  }
  const { members } = await (await call(ada, "GET", "members")).json();
  expect(members).toMatchObject([
    { name: "Ada" },
    { name: "Ben", removedAtMs: expect.any(Number) },
    { name: "Cy", removedAtMs: null, devices: [] },
    { name: "Dee", removedAtMs: null },
  ]);
});

test("a member signs out offline, and the server revokes the device later", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await createSpace(ada, "Board");
  await addPageIn(ada, "Board", "Minutes", "We agreed.");
  await ada.verified();
  const token = await ada.token();
  const status = async (): Promise<number> =>
    (await fetch(`${team.url}/app/members`, { headers: { authorization: `Bearer ${token}` } })).status;
  await expect(ada.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await team.stop();
  await ada.write("Unsent.");
  await ada.part("members").click();
  await expect(ada.part("members-dialog")).toContainText("This list may be out of date");
  await look(ada.page, "members-offline");
  await ada.part("my-devices").click();
  await ada.part("sign-out").click();
  await expect(ada.part("question-dialog")).toContainText("You will lose your unsaved edits");
  await ada.part("accept").click();
  await expect(ada.part("blank")).toContainText("You have signed out");
  await look(ada.page, "signed-out-offline");
  expect(await storedText(ada.page)).not.toMatch(new RegExp(`Board|${token}`));

  await ada.context.setOffline(true);
  await team.start();
  expect(await status()).toBe(200);
  await ada.context.setOffline(false);
  await expect.poll(status).toBe(403);
});

test("a member is told of each lost space, until the note is dismissed or the space returns", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  for (const name of ["Board", "Hiring"]) {
    await createSpace(ada, name, { Ben: "editor" });
    await addPageIn(ada, name, `About ${name}`, `The text of ${name}.`);
    await ben.open(`About ${name}`);
  }
  await setRoles(ada, "Hiring", { Ben: "" });
  await expect(ben.part("lost-space")).toContainText("You are no longer a member of the space “Hiring”");
  await look(ben.page, "lost-space");

  await ben.page.goto("about:blank");
  await setRoles(ada, "Board", { Ben: "" });
  await ben.page.goto(`${team.url}/wiki.html`);
  await expect(ben.part("lost-space")).toHaveCount(2);
  await setRoles(ada, "Hiring", { Ben: "reader" });
  await expect(ben.part("lost-space")).toHaveText([/“Board”/]);
  await ben.part("lost-space").getByRole("button", { name: "Dismiss" }).click();
  await ben.page.reload();
  await ben.connected();
  await expect(ben.part("lost-space")).toHaveCount(0);
});

test("the badge covers the edits of a closed tab, and calls an outage no fault", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const ben = await team.join("Ben", await ada.invite());
  await ada.addPage("Notes", "First.");
  await createSpace(ada, "Board", { Ben: "reader" });
  await addPageIn(ada, "Board", "Minutes", "Second.");
  await ada.addPage("Elsewhere", "Third.");
  await ada.verified();
  await ada.page.reload();
  await ada.connected();
  const badge = ada.part("badge");

  for (const title of ["Notes", "Minutes"]) {
    const tab = await openTab(ada);
    await tab.open(title);
    await tab.verified();
    team.signalProvider("SIGSTOP");
    await tab.write(`Typed in ${title}.`);
    await expect(tab.part("badge-text")).toHaveText("Offline, saved here");
    await tab.page.close();
    await badge.evaluate((element) => {
      const { dataset } = element as HTMLElement;
      const note = (): void => {
        if (!document.body.dataset.tones?.includes(dataset.tone)) document.body.dataset.tones += dataset.tone;
      };
      document.body.dataset.tones = dataset.tone;
      new MutationObserver(note).observe(element, { attributeFilter: ["data-tone"] });
    });
    await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
    // A stall of this length was reported as a fault.
    if (title === "Notes") await ada.page.waitForTimeout(16_000);
    await expect(ada.page.locator("body")).not.toHaveAttribute("data-tones", /good|bad/);
    await expect(ada.part("note")).toBeHidden();
    team.signalProvider("SIGCONT");
    await ada.verified();
    await ben.open(title);
    await ben.sees(`Typed in ${title}.`);
  }
});
