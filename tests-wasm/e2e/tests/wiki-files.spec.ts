/** Images and attachments in the wiki. */
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator } from "@playwright/test";
import { FULL } from "../../support/machine.mjs";
import { look } from "../support/look.js";
import { expect } from "../support/test.js";
import { type Member, WIKI } from "../support/wiki.js";
import { test } from "../support/wiki-team.js";

const SCRIPT = '<script>if (origin != "null") localStorage.setItem("ran", "yes")</script>';
const svg = (width: number): string =>
  `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="40"><rect width="100%" height="40" fill="teal"/>${SCRIPT}</svg>`;
const file = (name: string, content: string, mimeType = "") => ({ name, mimeType, buffer: Buffer.from(content) });

const attach = (member: Member, ...files: ReturnType<typeof file>[]) =>
  member.choose(member.page.getByRole("button", { name: "Attach a file" }), files);

function bring({ editor }: Member, kind: "paste" | "drop", name: string, content: string): Promise<void> {
  return editor.evaluate(
    (editor, { kind, name, content }) => {
      const data = new DataTransfer();
      data.items.add(new File([content], name));
      const { right, bottom } = editor.lastElementChild.getBoundingClientRect();
      const options = { bubbles: true, cancelable: true, clientX: right - 5, clientY: bottom - 5 };
      editor.dispatchEvent(
        kind === "paste"
          ? new ClipboardEvent(kind, { ...options, clipboardData: data })
          : new DragEvent(kind, { ...options, dataTransfer: data }),
      );
    },
    { kind, name, content },
  );
}

async function download({ page }: Member, start: Locator | (() => Promise<void>)): Promise<[string, Buffer]> {
  const [saved] = await Promise.all([
    page.waitForEvent("download"),
    typeof start === "function" ? start() : start.click(),
  ]);
  return [saved.suggestedFilename(), readFileSync(await saved.path())];
}

const shows = (member: Member, alt: string, width: number) =>
  expect(member.editor.getByAltText(alt)).toHaveJSProperty("naturalWidth", width, { timeout: 30_000 });

test("pasted, dropped and attached files reach a teammate, and none of them runs", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Files", "Text ");
  await bring(ada, "paste", "pasted.svg", svg(31));
  await shows(ada, "pasted", 31);
  await ada.paste({ "text/html": `<img alt="inline" src="data:image/svg+xml;base64,${btoa(svg(32))}">` });
  await ada.paste({ "text/plain": `![markdown](data:image/svg+xml;base64,${btoa(svg(33))})` });
  await attach(ada, file("<img src=x>.html", SCRIPT, "text/html"));
  await expect(ada.editor.getByRole("link")).toHaveCount(1);
  await bring(ada, "drop", "dropped.bin", "x".repeat(600_000));
  await expect(ada.editor.getByRole("link")).toHaveCount(2);
  await ada.verified();

  const ben = await team.join("Ben", await ada.invite("reader"));
  for (const [index, alt] of ["pasted", "inline", "markdown"].entries()) await shows(ben, alt, 31 + index);
  await expect(ben.editor.locator("img[data-file]")).toHaveCount(3);
  expect(await download(ben, ben.editor.getByText("<img src=x>.html"))).toEqual([
    "-img src=x-.html",
    Buffer.from(SCRIPT),
  ]);
  expect((await download(ben, ben.editor.getByText("dropped.bin")))[1]).toHaveLength(600_000);
  // "Open image in new tab" runs the script of an SVG file, in an origin of its own.
  const tab = await ben.context.newPage();
  await tab.goto((await ben.editor.getByAltText("pasted").getAttribute("src")) ?? "");
  expect(await tab.evaluate(() => origin)).toBe("null");
  expect(await ben.page.evaluate(() => localStorage.getItem("ran"))).toBeNull();
  await look(ada.page, "files");
});

test("a file outlasts being offline, a failed upload, a reload and a restore", async ({ team, programs }) => {
  test.skip(!FULL, "runs with --full");
  const shell = async (script: string) => expect((await programs.run(["sh", "-ec", script])).code).toBe(0);
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("Files", "Text ");
  await ada.verified();
  await expect(ada.page.locator("body")).toHaveAttribute("data-offline", "ready");
  const ben = await team.join("Ben", await ada.invite());
  await team.stop();
  await shell("mkdir backup && cp -r data wiki backup");
  await bring(ada, "paste", "photo.svg", svg(120));
  await shows(ada, "photo", 120);
  await attach(ada, file("notes.md", "# Notes"));
  await expect(ada.editor.getByRole("link")).toHaveCount(1);
  await expect(ada.part("badge-text")).toHaveText("Offline, saved here");
  await ada.page.reload();
  await shows(ada, "photo", 120);

  await test.step("while only the text arrives, the badge says so", async () => {
    await ada.context.route("**/files/begin/**", (route) =>
      route.fulfill({ status: 507, headers: { "access-control-allow-origin": team.url } }),
    );
    await team.start();
    await expect(ada.part("note")).toContainText("no room for a file", { timeout: 30_000 });
    await expect(ada.part("badge-text")).toHaveText("Not saved");
    await expect(ben.editor.getByAltText("photo")).toHaveAttribute("data-state", "missing", { timeout: 30_000 });
    await look(ben.page, "file-missing");
    await ada.manage();
    await ada.part("sign-out").click();
    await expect(ada.page.locator("dialog").last()).toContainText("You will lose 2 unsent files.");
    await look(ada.page, "sign-out-unsent");
    await ada.closeDialogs();
    expect(await team.run("--export", "early.zip")).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("photo.svg"),
    });
    await attach(ada, file("mistake.txt", "No"));
    await expect(ada.editor.getByRole("link")).toHaveCount(2);
    await ada.part("show-uploads").press("Enter");
    await look(ada.page, "uploads");
    expect(await download(ada, () => ada.page.getByLabel("Save a copy of notes.md").press("Enter"))).toEqual([
      "notes.md",
      Buffer.from("# Notes"),
    ]);
    await ada.page.getByLabel("Discard mistake.txt").press("Enter");
    await ada.part("accept").press("Enter");
    await expect(ada.part("question-dialog")).toHaveCount(0);
    await ada.context.unrouteAll();
    await ada.page.reload();
    await ada.connected();
    await shows(ben, "photo", 120);
    await ben.editor.getByText("mistake.txt").click();
    await expect(ben.part("note")).toContainText("has not been uploaded");
  });

  await test.step("a browser supplies the files that a restore has lost", async () => {
    await ada.page.goto("about:blank");
    await team.stop();
    await shell("rm -r data wiki && mv backup/* .");
    await team.start();
    await ben.page.reload();
    await ben.connected();
    // Ben has never opened the attachment.
    await expect(async () => {
      expect(await team.run("--export", "backup.zip")).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("notes.md"),
      });
    }).toPass();
    expect(existsSync(join(programs.folder, "backup.zip"))).toBe(false);
    await ada.page.goto(team.url);
    await expect(async () => expect(await team.run("--export", "backup.zip")).toMatchObject({ code: 0 })).toPass();
  });

  await test.step("the backup and a page's export import with their files", async () => {
    const [name, single] = await download(ada, () => ada.menu("export"));
    expect(name).toBe("Files.zip");
    for (const buffer of [readFileSync(join(programs.folder, "backup.zip")), single]) {
      const before = ben.page.url();
      await ben.part("more").click();
      await ben.choose(ben.part("import"), { name: "a.zip", mimeType: "application/zip", buffer });
      await expect(ben.page).not.toHaveURL(before);
      await expect(ben.part("note")).toContainText("Imported 1 page.");
      await shows(ben, "photo", 120);
      expect(await download(ben, ben.editor.getByText("notes.md"))).toEqual(["notes.md", Buffer.from("# Notes")]);
    }
    await ben.verified();
  });
});

test("an image of an unopened page is shown offline, and an export names the file that it lacks", async ({ team }) => {
  test.skip(!FULL, "runs with --full");
  const ada = await team.join("Ada", team.ownerLink);
  await ada.addPage("First");
  await ada.addPage("Second", "Unopened ");
  await bring(ada, "paste", "photo.svg", svg(120));
  await shows(ada, "photo", 120);
  await attach(ada, file("plan.pdf", "%PDF"));
  await expect(ada.editor.getByRole("link")).toHaveCount(1);
  await ada.verified();
  const ben = await team.join("Ben", await ada.invite());
  await expect(ben.page.locator("body")).toHaveAttribute("data-offline", "ready");
  await ben.page.waitForFunction(() => Object.keys(localStorage).some((key) => key.endsWith(" images")));
  await ben.part("find").click();
  await ben.part("finder-input").fill("plan.pdf");
  await expect(ben.part("found")).toContainText("Second");
  await team.stop();
  await ben.page.reload();
  await ben.open("Second");
  await shows(ben, "photo", 120);
  await download(ben, () => ben.menu("export-all"));
  await expect(ben.part("note")).toContainText(
    "The zip lacks 1 file, such as plan.pdf in Second.md. This device has no copy",
  );

  await test.step("a file that the device cannot store is not called saved, and is uploaded from memory", async () => {
    await ben.page.evaluate(() => {
      const { put } = IDBObjectStore.prototype;
      IDBObjectStore.prototype.put = function (value, key) {
        if (key?.[1] === "queued") throw new DOMException("Full", "QuotaExceededError");
        return put.call(this, value, key);
      };
    });
    await ben.write("More ");
    await bring(ben, "paste", "late.svg", svg(77));
    await expect(ben.part("note")).toContainText(/will be lost if you close this tab.*out of storage/);
    await team.start();
    await shows(ada, "late", 77);
    await ben.verified();
  });
});

test("a file that an earlier release has queued is uploaded", async ({ team }) => {
  const ada = await team.join("Ada", team.ownerLink);
  const [content, id] = [svg(44), hash("sha256", svg(44))];
  await ada.addPage("Files", "Text ");
  await ada.paste({ "text/plain": `**Look** ![old](#file/${id}/old.svg)` });
  await ada.verified();
  await ada.page.evaluate(
    async ({ id, content }) => {
      const key = new Request(`/uploads/${id}`, { headers: { name: "old.svg" } });
      await (await caches.open(`remuda-wiki-${location.host} uploads`)).put(key, new Response(content));
    },
    { id, content },
  );
  await ada.page.reload();
  await shows(await team.join("Ben", await ada.invite()), "old", 44);
});

test("the demo wiki stores images as files too", async ({ join, provide }) => {
  test.skip(!FULL, "runs with --full");
  const provider = await provide(WIKI);
  const [ada, ben] = [await join(provider, "Ada"), await join(provider, "Ben")];
  await ada.write("Look: ");
  await bring(ada, "paste", "photo.svg", svg(50));
  await shows(ben, "photo", 50);
  await ada.verified();
});
