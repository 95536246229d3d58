/** The wiki stores no text in clear, and tells no other site that a page is read. */
import { storedText } from "../support/browser-traces.js";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { test } from "../support/wiki-team.js";

const SVG =
  '<svg xmlns="http://www.w3.org/2000/svg" width="300" height="90"><rect width="300" height="90" fill="teal"/></svg>';
const NOTE = `Before ![Chart|600](https://pictures.test/chart) after %%a private remark%%

[![Badge](https://a-very-long-name.of-some-department.pictures.test/badge)](https://pictures.test/page)

[[Note]]`;
const file = (name: string, content: string) => ({ name, mimeType: "", buffer: Buffer.from(content) });

test("an imported note has no comment, and its remote images load only when asked", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { page, editor } = ada;
  const requested: string[] = [];
  await ada.context.route(/pictures\.test/, (route) => {
    requested.push(new URL(route.request().url()).pathname);
    return route.fulfill({ body: SVG, contentType: "image/svg+xml" });
  });
  await ada.choose(ada.part("first-import"), [file("Note.md", NOTE)]);
  await expect(editor).toContainText("after");
  await expect(editor).not.toContainText("private");
  const offers = editor.getByRole("button", { name: /^Load image from/ });
  await expect(offers).toHaveCount(2);
  await look(page, "remote-images");
  await ada.menu("history");
  await ada.closeDialogs();
  expect(requested).toEqual([]);

  await offers.last().click();
  await expect(editor.getByAltText("Badge")).toHaveJSProperty("naturalWidth", 300);
  expect(requested).toEqual(["/badge"]);
  await offers.press("Enter");
  await expect(editor.getByAltText("Chart")).toHaveJSProperty("naturalWidth", 300);
  expect(requested).toEqual(["/badge", "/chart"]);
  await look(page, "remote-images-loaded");
});

test("an unsent comment and a waiting file are stored encrypted", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const { page } = ada;
  await ada.addPage("Notes", "Text ");
  await ada.verified();
  await ada.context.setOffline(true);
  await ada.choose(page.getByRole("button", { name: "Attach a file" }), [file("diagnosis.txt", "diagnosis in a file")]);
  await expect(ada.editor.getByRole("link")).toHaveCount(1);
  await ada.part("comment-text").fill("diagnosis in a comment");
  expect(await storedText(page)).not.toContain("diagnosis");
  expect((await page.evaluate(() => caches.keys())).join()).not.toContain("uploads");
  await ada.context.setOffline(false);
  await page.reload();
  await expect(ada.part("comment-text")).toHaveValue("diagnosis in a comment");
  await ada.verified();
});
