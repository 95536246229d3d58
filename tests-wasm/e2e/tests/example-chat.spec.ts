/** `examples/chat` as written, on the self-hosted provider. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "vite";
import { FULL } from "../../support/machine.mjs";
import { freePort } from "../support/ports.js";
import { expect, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { SCREENS } from "../support/test.js";

const example = (path: string) => join(ROOT, "examples/chat", path);

test("the chat example has under 150 lines", () => {
  const files = ["index.html", "main.js", "message.js", "server.js", "bot.js"];
  expect(files.flatMap((file) => readFileSync(example(file), "utf8").match(/^.*\S.*$/gm)).length).toBeLessThan(150);
});

test("the chat example answers each message once, through restarts of the provider and the bot", async ({
  browser,
  programs,
}) => {
  test.skip(!FULL, "runs with --full");
  await build({ root: example(""), logLevel: "error", build: { outDir: join(programs.folder, "dist") } });
  const port = await freePort();
  const host = await programs.host(["--origin", `http://127.0.0.1:${port}`]);
  await programs.run([...REMUDA, "keygen"]);
  const env = { REMUDA_URL: host.url, PORT: port };
  const server = await programs.start([process.execPath, example("server.js")], /bot: \S+\n/, env);
  const link = (user: string) => new RegExp(`${user}: (\\S+)`).exec(server.output)[1];
  const bot = await programs.start([process.execPath, example("bot.js"), link("bot")], /answers/);

  async function open(user: string) {
    const page = await programs.own(browser.newPage());
    await page.goto(link(user));
    const input = page.getByLabel("Message");
    async function say(text: string) {
      await input.fill(text);
      await input.press("Enter");
      await expect(input).toHaveValue("");
    }
    return { page, input, say, lines: page.getByRole("log").locator("p") };
  }
  const [alice, bob] = [await open("alice"), await open("bob")];
  await alice.input.fill("<b>Hel");
  await expect(bob.page.getByRole("status")).toHaveText("alice is typing.");
  const buffer = Buffer.from("Minutes. ".repeat(50_000));
  await alice.page.getByLabel("File").setInputFiles({ name: "minutes.txt", mimeType: "text/plain", buffer });
  await alice.say("<b>Hello</b>");
  await expect(bob.lines).toHaveText(["alice: <b>Hello</b> minutes.txt"]);
  await expect(bob.page.getByRole("status")).toBeEmpty();
  const [download] = await Promise.all([bob.page.waitForEvent("download"), bob.lines.getByRole("button").click()]);
  expect(readFileSync(await download.path()).equals(buffer)).toBe(true);

  const numbers = Array.from({ length: 12 }, (_, number) => number);
  const answers = bob.lines.filter({ hasText: /^bot:/ });
  for (const number of numbers) {
    await bob.say(`@bot ${number}`);
    if (number % 4 === 1) {
      // The kill often falls between the answer and its acknowledgement.
      await answers.filter({ hasText: `said: ${number}` }).waitFor();
      await bot.end().then(() => bot.start());
    }
    if (number === 6) await host.end().then(() => host.start());
  }
  await expect(answers).toHaveCount(numbers.length);
  // A lease of a killed bot ends within five seconds, and its job then comes again.
  await bob.page.waitForTimeout(6_000);
  await bob.say("@bot done");
  await answers.filter({ hasText: "done" }).waitFor();
  const expected = [...numbers, "done"].map((text) => `bot: bob said: ${text} `);
  expect((await answers.allTextContents()).sort()).toEqual(expected.sort());

  const newcomer = await open("alice");
  await expect(newcomer.lines).toHaveCount(20);
  await newcomer.page.getByRole("button", { name: "Earlier messages" }).click();
  await expect(newcomer.lines).toHaveText(await bob.lines.allTextContents());
  await bob.input.fill("One more");
  for (const width of [1280, 390]) {
    await newcomer.page.setViewportSize({ width, height: 600 });
    await newcomer.page.screenshot({ path: join(SCREENS, `example-chat-${width}.png`) });
  }

  for (const { page } of [alice, bob]) await page.getByRole("link", { name: "staff" }).click();
  await alice.page.waitForURL(/staff/);
  await alice.say("Private");
  await expect(alice.lines).toHaveText(["alice: Private"]);
  await expect(bob.page.getByRole("alert")).toContainText("lane-scope-denied");
  await expect(bob.lines).toHaveCount(0);
});
