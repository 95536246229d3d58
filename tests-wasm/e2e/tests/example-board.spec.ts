/** `examples/board` as written, on the self-hosted provider. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "vite";
import { FULL } from "../../support/machine.mjs";
import { freePort } from "../support/ports.js";
import { expect as baseExpect, PRODUCTION, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { SCREENS } from "../support/test.js";

const YEAR_MS = 365 * 86_400_000;
const expect = baseExpect.configure({ timeout: 60_000 });
const example = (path: string) => join(ROOT, "examples/board", path);

test("the board example has at most 170 lines", () => {
  const files = ["index.html", "style.css", "main.js", "server.js", "bot.js"];
  const lines = files.flatMap((file) => readFileSync(example(file), "utf8").match(/^.*\S.*$/gm));
  expect(lines.length).toBeLessThanOrEqual(170);
});

test("the board example goes through a role change, a removal and a year", async ({ browser, programs }) => {
  test.skip(!FULL, "runs with --full");
  const [port, hostPort] = [await freePort(), await freePort()];
  const origin = `http://127.0.0.1:${port}`;
  await programs.run([...REMUDA, "keygen"]);

  /** Builds and starts everything, with each clock ahead of the real one. */
  async function deploy(aheadMs: number) {
    const banner = `globalThis.realNow ??= Date.now; Date.now = () => realNow() + ${aheadMs};`;
    const rolldownOptions = { output: { banner } };
    await build({
      root: example(""),
      logLevel: "error",
      build: { outDir: join(programs.folder, "dist"), emptyOutDir: true, rolldownOptions },
      worker: { rolldownOptions },
    });
    const flags = ["--listen", `127.0.0.1:${hostPort}`, "--origin", origin, "--clock-ahead-ms", `${aheadMs}`];
    const host = await programs.start([PRODUCTION, "--data", "data", ...flags]);
    const NODE_OPTIONS = `--require ${JSON.stringify(join(ROOT, "tests-wasm/e2e/release/clock.cjs"))}`;
    const env = { REMUDA_URL: host.url, PORT: port, NODE_OPTIONS, REMUDA_TEST_CLOCK_AHEAD_MS: aheadMs };
    const server = await programs.start([process.execPath, example("server.js")], /bot: \S+\n/, env);
    const link = (user: string) => new RegExp(`${user}: (\\S+)`).exec(server.output)[1];
    const bot = await programs.start([process.execPath, example("bot.js"), link("bot")], /answers/, env);
    return { link, bot, end: () => Promise.all([bot.end(), server.end(), host.end("SIGTERM")]) };
  }

  async function open(url: string) {
    const page = await programs.own(browser.newPage());
    await page.goto(url);
    async function enter(label: string, text: string) {
      const input = page.getByLabel(label);
      await input.fill(text);
      await input.press("Enter");
      await expect(input).toHaveValue("");
    }
    async function download() {
      const [file] = await Promise.all([page.waitForEvent("download"), page.getByText("plan.txt").click()]);
      return readFileSync(await file.path(), "utf8");
    }
    const [status, alert, description] = [page.getByRole("status"), page.getByRole("alert"), page.locator(".tiptap")];
    return { page, enter, download, status, alert, description, feed: page.getByRole("log").locator("p") };
  }

  const first = await deploy(0);
  const [alice, bob, carol] = await Promise.all(["alice", "bob", "carol"].map((user) => open(first.link(user))));
  await alice.enter("Card title", "<b>Launch</b>");
  await alice.description.pressSequentially("On Friday");
  const plan = { name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("The plan") };
  await alice.page.getByLabel("Attach").setInputFiles(plan);
  await expect(bob.page.getByRole("heading", { name: "<b>Launch</b>" })).toBeVisible();
  await expect(bob.description).toHaveText("On Friday");
  await expect(bob.description).toHaveAttribute("contenteditable", "false");
  await expect(bob.status).toHaveText("bob (viewer). alice is here.");
  expect(await bob.download()).toBe("The plan");

  await expect(carol.status).toHaveText("carol (admin).");
  await carol.page.getByLabel("Member").fill("bob");
  await carol.page.getByRole("button", { name: "Apply" }).click();
  await expect(carol.alert).toHaveText("You manage no such member.");
  await expect(carol.description).toHaveCount(0);
  await carol.page.goto(first.link("carol").replace("globex", "acme"));
  await expect(carol.alert).toContainText("access-denied");

  const setRole = async (role: string) => {
    await alice.page.getByLabel("Role").selectOption(role);
    await alice.enter("Member", "bob");
    await expect(alice.alert).toBeEmpty();
  };
  await setRole("editor");
  await bob.enter("Message", "@bot one");
  const lines = ["bob: @bot one", "bot: bob said: one"];
  await expect(alice.feed).toHaveText(lines);
  await first.bot.end().then(() => first.bot.start());
  await bob.enter("Message", "@bot two");
  lines.push("bob: @bot two", "bot: bob said: two");
  await expect(alice.feed).toHaveText(lines);
  for (const width of [1280, 390]) {
    await alice.page.setViewportSize({ width, height: 800 });
    await alice.page.screenshot({ path: join(SCREENS, `example-board-${width}.png`), fullPage: true });
  }

  await setRole("removed");
  await expect(bob.status).toContainText("bob (no access)");
  for (let number = 0; number < 20; number++) {
    await alice.enter("Message", `${number}`);
    lines.push(`alice: ${number}`);
  }
  await expect(alice.feed).toHaveText(lines);
  await expect(bob.feed).toHaveCount(4);
  const newcomer = await open(first.link("alice"));
  await expect(newcomer.feed).toHaveText(lines.slice(-20));
  await newcomer.page.getByRole("button", { name: "Earlier messages" }).click();
  await expect(newcomer.feed).toHaveText(lines);
  await Promise.all([alice, bob, carol, newcomer].map(({ page }) => page.close()));
  await first.end();

  const { link } = await deploy(YEAR_MS);
  const [later, removed] = await Promise.all([open(link("alice")), open(link("bob").replace("roadmap", "support"))]);
  await expect(removed.alert).toContainText("You were removed");
  await expect(later.description).toHaveText("On Friday");
  expect(await later.download()).toBe("The plan");
  await expect(later.feed).toHaveText(lines.slice(-20));
  await later.page.getByRole("button", { name: "Earlier messages" }).click();
  await later.enter("Message", "@bot again");
  await expect(later.feed).toHaveText([...lines, "alice: @bot again", "bot: alice said: again"]);
});
