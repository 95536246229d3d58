/** The wiki, by several members at once: whatever the provider does, nothing that somebody wrote is lost, and the badge says how it stands. */
import { readFileSync } from "node:fs";
import AxeBuilder from "@axe-core/playwright";
import { FULL } from "../../support/machine.mjs";
import { joinWithoutBrowser } from "../support/member.js";
import { SCREENS, expect } from "../support/test.js";
import { Member, WIKI, test } from "../support/wiki.js";

test("two members and two tabs write one page; one is offline for a while, the provider crashes, and nothing is lost", async ({ join, provide }) => {
  const provider = await provide(WIKI);
  const ines = await join(provider, "Ines Okafor");
  const tomas = await join(provider, "Tomas Lindqvist");
  const second = new Member(ines.context, await ines.context.newPage());
  await second.page.goto(ines.page.url());
  await second.connected();
  const all = [ines, tomas, second];
  const written: string[] = [];
  const everybodySees = () => Promise.all(all.flatMap((member) => written.map((text) => member.sees(text))));
  const write = async (member: Member, text: string) => {
    await member.write(text);
    written.push(text);
  };

  await write(ines, "Coffee is in the blue tin now, not in the red one.");
  await everybodySees();
  await write(tomas, "The red one is for tea. It was empty on Monday.");
  await everybodySees();
  await expect(ines.page.locator(".caret"), "the cursor of somebody else").toContainText(["Tomas Lindqvist"]);
  await Promise.all(all.map((member) => member.verified()));
  await picture(ines);

  await tomas.context.setOffline(true);
  await expect(tomas.part("badge")).toHaveAttribute("data-tone", "quiet");
  await write(tomas, "Written in a tunnel.");
  await write(second, "Written meanwhile.");
  await ines.sees("Written meanwhile.");
  await tomas.context.setOffline(false);
  await everybodySees();

  await provider.end("SIGKILL");
  await write(ines, "Nobody answers.");
  await write(tomas, "Nobody at all.");
  await provider.start();
  await everybodySees();
  await Promise.all(all.map((member) => member.verified()));

  // Another life of the page, without a network: it opens, and has everything.
  await expect(tomas.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await tomas.context.setOffline(true);
  await tomas.page.reload();
  await everybodySees();
  await write(tomas, "Written before anything answered.");
  await tomas.context.setOffline(false);
  await everybodySees();
});

/** The picture of the README. */
async function picture({ page }: Member): Promise<void> {
  const before = page.viewportSize()!;
  await page.setViewportSize({ width: 1280, height: 1180 });
  await page.getByTestId("badge").click();
  await page.getByTestId("confirm").click();
  await expect(page.getByTestId("confirmed")).toHaveText("Every paragraph is confirmed.");
  await page.getByTestId("page").evaluate((element) => (element.scrollTop = 0));
  await page.screenshot({ path: `${SCREENS}/wiki.png` });
  await page.getByTestId("confirm").click();
  await page.keyboard.press("Escape");
  await page.setViewportSize(before);
}

test("a provider that lies turns the badge red, in words, and the auditor opens the evidence", { tag: "@quick" }, async ({ join, provide }) => {
  const provider = await provide(WIKI);
  const ada = await join(provider, "Ada");
  await ada.write("This one is true.");
  await ada.verified();
  await provider.control("lies", { lies: ["withhold-record"], after: 0 });
  await ada.write("This one is kept from everybody.");
  await expect(ada.part("badge")).toHaveAttribute("data-tone", "bad");
  await expect(ada.part("alarm")).toHaveAttribute("data-code", "verify/lane-count");
  await expect(ada.part("alarm")).toContainText("some were withheld");

  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.part("evidence").click()]);
  const auditor = await ada.context.newPage();
  await auditor.goto(`${provider.url}/audit.html`);
  await auditor.getByTestId("file").setInputFiles(await download.path());
  await expect(auditor.getByTestId("verdict")).toHaveAttribute("data-verdict", "violations");
  await expect(auditor.getByTestId("finding").first()).toHaveAttribute("data-code", "verify/lane-count");
});

test("the demo's wiki links back to the first page", async ({ join, provide }) => {
  const provider = await provide(WIKI);
  const { page } = await join(provider, "Ines Okafor");
  await page.screenshot({ path: `${SCREENS}/wiki-all-demos.png` });
  await page.getByRole("link", { name: "All demos" }).press("Enter");
  await expect(page).toHaveURL(`${provider.url}/`);
});

test("comparing with a teammate exposes a provider that shows each another history", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const ada = await join(provider, "Ada");
  await ada.write("Shared.");
  await ada.verified();
  await provider.end("SIGTERM");
  const fork = await provide({ ...WIKI, files: { "provider.redb": readFileSync(`${provider.data}/provider.redb`) } });
  await provider.start();
  const ben = await join(fork, "Ben");
  for (const member of [ben, ada]) {
    await member.write("Forked.");
    await member.verified();
    await member.part("badge").click();
    await member.part("compare").click();
  }
  await ada.part("their-code").fill(await ben.part("my-code").inputValue());
  await ada.page.keyboard.press("Enter");
  await expect(ada.part("comparison")).not.toBeEmpty();
  await ada.page.keyboard.press("Escape");
  // If Ben's history is the longer one, the answer comes when Ada's has grown as far.
  await expect(async () => {
    await ada.write("More.");
    await expect(ada.part("alarm")).toContainText("two different histories", { timeout: 300 });
  }).toPass({ intervals: [0] });
  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.part("evidence").click()]);
  expect(readFileSync(await download.path(), "latin1")).toMatch(/^CBQSAUD1/);
});

test("whoever is taken out keeps what they read and gets nothing new; who comes later reads everything", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const ada = await join(provider, "Ada");
  const grace = await join(provider, "Grace");
  await grace.write("Grace was a member.");
  await ada.sees("Grace was a member.");

  await ada.part("members").click();
  await expect(ada.part("member")).toHaveCount(2);
  await ada.part("member").filter({ hasText: "Grace" }).getByTestId("remove-member").click();
  await ada.part("question-dialog").getByRole("button", { name: "Cancel" }).click();
  await ada.page.keyboard.press("Escape");
  await grace.write("Cancelling removed nobody.");
  await ada.sees("Cancelling removed nobody.");
  await ada.remove("Grace");
  await expect(grace.part("note")).toContainText("no longer a member");

  await ada.write("After Grace.");
  await ada.verified();
  const joan = await join(provider, "Joan");
  await joan.sees("Grace was a member.");
  await joan.sees("After Grace.");
  await joan.write("Joan can write.");
  await ada.sees("Joan can write.");
  await grace.sees("Grace was a member.");
  await expect(grace.editor).not.toContainText("After Grace.");
});

test("a newcomer finds everything behind the provider's floor, with nobody there to help: it begins with snapshots", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const snapshots = async () => (await fetch(`${provider.url}/app/values/snapshots`)).text();
  const ada = await join(provider, "Ada");
  await expect.poll(snapshots).toContain("atMs");
  const before = await snapshots();
  await ada.write("Older than anything that the provider has.");
  await ada.verified();
  await expect.poll(snapshots, { message: "snapshots follow a change", timeout: 30_000 }).not.toBe(before);
  await ada.context.close();
  await provider.control("collect", { keepMs: 0 });

  const joan = await join(provider, "Joan");
  await joan.sees("Older than anything that the provider has.");
  await joan.open("Weather limits");
  await joan.write("Joan can write.");
  await joan.verified();
  const remuda = await joinWithoutBrowser(provider);
  for await (const item of remuda.subscribe({ lanes: "all", verification: "full-stream", from: "start" })) {
    if (item.kind !== "record") continue;
    expect(item.sequence, "the first record that anybody is served").toBeGreaterThan(0n);
    break;
  }
  await remuda.closeLane((await joan.part("article").getAttribute("data-lane"))!);
  await remuda.close();
  await joan.write("The provider refuses this.");
  await expect(joan.part("badge-text"), "a save that cannot succeed").toHaveText("Not saved");
  await expect(joan.part("note")).toContainText("only on this device");
});

test("pages are made, named, found, commented on and archived, and a newcomer finds it so", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const ada = await join(provider, "Ada");
  await expect(ada.page.locator("body"), "every page can be searched").toHaveAttribute("data-searchable", "463");
  await ada.open("Weather limits");
  await expect(ada.part("crumbs")).toContainText("Handbook");
  await ada.part("comment-text").fill("Is that still so?");
  await ada.part("comment-add").click();
  await expect(ada.part("comment")).toContainText("Is that still so?");

  await ada.part("more").click();
  await ada.part("add-below").click();
  await expect(ada.part("title")).toBeFocused();
  await ada.page.keyboard.type("Fog signals");
  await ada.page.keyboard.press("Enter");
  await ada.page.keyboard.type("Two long blasts, then listen for zanzibar.");
  await expect(ada.part("tree").getByRole("treeitem", { name: "Fog signals" })).toBeVisible();
  await ada.verified();

  await ada.part("badge").click();
  await ada.part("confirm").click();
  await expect(ada.part("confirmed")).toHaveText("Every paragraph is confirmed.");
  await ada.page.keyboard.press("Escape");

  await ada.part("share").click();
  await expect(ada.part("share-link"), "a link without the sender's name").toHaveValue(/wiki\.html#\/[0-9a-f]+$/);
  await ada.page.keyboard.press("Escape");
  // More pages than the demo has spare lanes.
  const files = Array.from({ length: 52 }, (_, index) => ({ name: `Log ${index}.md`, mimeType: "text/markdown", buffer: Buffer.from(`Voyage${index}.`) }));
  await ada.part("more").click();
  await ada.choose(ada.part("import"), files);
  await ada.sees("Voyage0.");
  await ada.verified();

  const grace = await join(provider, "Grace");
  await grace.open("Voyage51");
  await grace.open("zanzibar");
  await expect(grace.part("title")).toHaveValue("Fog signals");
  await grace.sees("Two long blasts, then listen for zanzibar.");
  await grace.part("more").click();
  await grace.part("archive-page").click();
  await expect(grace.part("title")).toHaveValue("Weather limits");
  await expect(grace.part("comment")).toContainText("Is that still so?");
  await expect(ada.part("tree").getByRole("treeitem", { name: "Fog signals" })).toHaveCount(0);
});

test("a page moves to a stream of its own, and its old lane is closed", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const [provider, room] = [await provide(WIKI), await provide(WIKI)];
  const ada = await join(provider, "Ada", { room: room.url });
  await ada.open("Expenses");
  await ada.write("Receipt: ");
  await ada.paste({ "text/html": `<img alt="Receipt" src="data:image/svg+xml;base64,${btoa('<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>')}">` });
  await ada.part("share").click();
  await ada.part("move").click();
  await ada.part("moved").click({ timeout: 30_000 });
  await ada.connected();
  await expect(ada.part("title")).toHaveValue("Expenses");
  await expect(ada.editor).toContainText("Spend the company’s money");
  await expect(ada.editor.getByAltText("Receipt")).toHaveJSProperty("naturalWidth", 7);
  await expect(ada.part("tree").getByRole("treeitem")).toHaveCount(1);

  const grace = await join(provider, "Grace");
  await grace.open("Expenses");
  await expect(grace.part("note")).toContainText("moved to another wiki");
  await expect(grace.editor).toHaveAttribute("contenteditable", "false");
});

test("nothing is in the way of anybody: no rule of axe is broken, light and dark, wide and on a phone", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const { page } = await join(provider, "Ada Lovelace");
  const part = (id: string) => page.getByTestId(id);
  const look = async (name: string) => {
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await new AxeBuilder({ page }).analyze();
      expect(violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target.join(" ")).join(", ")}`), `${name}, ${colorScheme}`).toEqual([]);
      expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth), name).toBeLessThanOrEqual(0);
      await page.screenshot({ path: `${SCREENS}/wiki-${name}-${page.viewportSize()!.width}-${colorScheme}.png` });
    }
  };
  await look("page");
  await part("badge").click();
  await part("confirm").click();
  await look("assurance");
  await page.keyboard.press("Escape");
  await page.keyboard.press("Control+k");
  await part("finder-input").fill("tide");
  await expect(part("found").getByRole("option").first()).toBeVisible();
  await look("search");
  await page.keyboard.press("Escape");
  await part("share").click();
  await look("share");
  await page.keyboard.press("Escape");

  await page.setViewportSize({ width: 390, height: 844 });
  await look("page");
  await part("open-side").click();
  await look("pages");
  await part("members").click();
  await expect(part("member")).toHaveCount(1);
  await look("members");
});
