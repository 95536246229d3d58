/** The wiki keeps a writer's text and a reader's place, and says when a page has not arrived. */
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { type Member, WIKI } from "../support/wiki.js";
import { test } from "../support/wiki-team.js";

test.skip(!FULL, "runs with --full");

const FILLER = "Some words.\n\n".repeat(50);

async function replaceAll({ page, editor }: Member): Promise<void> {
  await page.keyboard.press("Control+a");
  await page.keyboard.press("Control+x");
  await page.keyboard.type("Cancelled.");
  await expect(editor).not.toContainText("Budget");
}

test("text that a merge removes is offered back, also if the wiki starts on another page", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Home", "Welcome.");
  const home = ada.page.url();
  await ada.addPage("Plan", "Budget for spring.");
  await ada.verified();
  const ben = await team.join("Ben", await ada.invite());
  await ben.open("Plan");
  await ben.sees("Budget");
  await expect(ben.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await ben.context.setOffline(true);
  await ben.editor.locator("p").click();
  await ben.page.keyboard.press("End");
  await ben.page.keyboard.type(" The supplier agreed to 4200.");
  await expect(ben.part("badge")).toHaveText("Offline, saved here");
  await ben.page.goto("about:blank");
  await ada.editor.locator("p").click();
  await replaceAll(ada);
  await ada.verified();

  await ben.context.setOffline(false);
  await ben.page.goto(home);
  await expect(ben.part("displaced")).toContainText(/^Plan .*The supplier agreed to 4200\./);
  await ben.page.reload();
  await expect(ben.part("displaced")).toBeVisible();
  await look(ben.page, "displaced");
  await expect(ada.part("note")).toBeHidden();
  await ben.part("put-back").click();
  await expect(ben.part("note")).toBeHidden();
  await expect(ada.editor).toContainText("The supplier agreed to 4200.");
  await ada.menu("history");
  await ada
    .part("versions")
    .selectOption({ label: await ada.part("versions").getByText("before a merge").innerText() });
  await expect(ada.part("version-preview")).toContainText("A merge removed this text: The supplier");
  await look(ada.page, "displaced-history");
});

test("text that was saved is kept when a member who was offline removes its block", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Plan", "Budget for spring.");
  await ada.verified();
  const ben = await team.join("Ben", await ada.invite());
  await ben.sees("Budget");
  await ada.context.setOffline(true);
  await expect(ada.part("badge")).toHaveText("Offline");
  await ada.editor.locator("p").click();
  await replaceAll(ada);
  await ben.editor.locator("p").click();
  await ben.page.keyboard.press("End");
  await ben.page.keyboard.type(" Agreed.");
  await expect(ben.part("badge")).toHaveAttribute("data-pending", "0");
  await ben.verified();
  const address = ben.page.url();
  await ben.page.goto("about:blank");
  await ada.context.setOffline(false);
  await ada.verified();
  await expect(async () => {
    await ada.closeDialogs();
    await ada.menu("history");
    await expect(ada.part("version-preview")).toContainText("A merge removed this text: Agreed.", { timeout: 1_000 });
  }).toPass({ timeout: 60_000 });
  await ben.page.goto(address);
  await expect(ben.part("displaced")).toContainText("Agreed.");
});

test("a page whose text has not been sent says so, and a new page can be written offline", async ({
  join,
  provide,
}) => {
  // The tree names a new page, but the stream has no lane for its text.
  const provider = await provide({ ...WIKI, more: ["--encrypted", "--max-lanes", "512"] });
  const [ada, ben] = [await join(provider, "Ada"), await join(provider, "Ben")];
  await ada.addPage("Late", "Not sent.");
  await ben.part("tree").getByText("Late").click();
  await ben.page.reload();
  await expect(ben.part("note")).toContainText("has not sent the text yet");
  await expect(ben.part("badge")).toHaveText("Waiting");
  await expect(ben.editor).toBeHidden();
  await look(ben.page, "waiting");
  await ben.part("write-anyway").click();
  await expect(ben.editor).toBeFocused();

  await expect(ben.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await ben.context.setOffline(true);
  await ben.addPage("Offline");
  await expect(ben.part("badge")).toHaveText("Offline, saved here");
  await ben.page.reload();
  await expect(ben.part("title")).toHaveValue("Offline");
  await expect(ben.editor).toHaveAttribute("contenteditable", "true");
});

test("a reader returns to their place, finds comments and can focus code", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Rules");
  const code = `\`\`\`\n${"wide ".repeat(80)}\n\`\`\`\n\n`;
  await ada.paste({
    "text/plain": `${code}${FILLER}See [asking](#ask).\n\n${FILLER}## <a name="ask"></a>Asking\n\n${FILLER}`,
  });
  await ada.comment("Mind the quokka.");
  await ada.verified();
  const ben = await team.join("Ben", await ada.invite("reader"));
  const [link, heading] = [ben.editor.getByRole("link"), ben.editor.locator("h2")];
  await ben.editor.locator("pre").focus();
  await expect(ben.editor.locator("pre")).toBeFocused();
  await look(ben.page, "reader-code");
  await link.click();
  await expect(heading).toBeInViewport();
  await ben.page.goBack();
  await expect(link).toBeInViewport();
  await ben.page.reload();
  await expect(link).toBeInViewport();
  await ben.page.goForward();
  await expect(heading).toBeInViewport();

  await ada.editor.locator("h2").click();
  await ada.page.keyboard.press("End");
  await ada.page.keyboard.type(" early");
  await expect(heading).toContainText("Asking early");
  const tab = await ben.context.newPage();
  await tab.goto(`${ada.page.url()}#asking`);
  await expect(tab.getByTestId("editor").locator("h2")).toBeInViewport();

  await ben.part("find").click();
  await ben.part("finder-input").fill("quokka");
  await expect(ben.part("found")).toContainText("Mind the quokka.");
});
