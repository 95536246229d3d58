/** Every program in `examples/` runs as written, on `remuda dev` or the self-hosted provider. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "vite";
import { FULL } from "../../support/machine.mjs";
import { startNginx } from "../support/nginx.js";
import { freePort } from "../support/ports.js";
import { expect, type Programs, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { SCREENS } from "../support/test.js";

const example = (path: string) => join(ROOT, "examples", path);
const buildEditor = ({ folder }: Programs) =>
  build({ root: example("editor"), logLevel: "error", build: { outDir: join(folder, "dist") } });

async function editor(browser, programs: Programs, url: string) {
  const page = await programs.own(browser.newPage({ ignoreHTTPSErrors: true }));
  await page.goto(url);
  return {
    page,
    async type(text: string) {
      await page.getByRole("textbox").press("Control+End");
      await page.keyboard.insertText(text);
      await expect(page.getByRole("status")).toHaveText("Saved");
    },
    sees: (text: string) => expect(page.getByRole("textbox")).toContainText(text),
  };
}

test("feed: a record is verified, and is still there after kill -9 and a reload", async ({ page, programs }) => {
  const dev = await programs.dev("--pages", example("feed"));
  await page.goto(dev.url);
  await page.getByRole("button").click();
  await expect(page.locator("pre")).toHaveText(/^Verified: Hello.*\n$/);
  await dev.end();
  await page.getByRole("button").click();
  await dev.start();
  await expect(page.locator("pre")).toHaveText(/^(Verified: Hello.*\n){2,}$/);
  await page.reload();
  await expect(page.locator("pre")).toHaveText(/^(Verified: Hello.*\n){2,}$/);
});

test("work-queue: each job is done once, on every run", async ({ programs }) => {
  const { url } = await programs.dev("--class", "standard");
  for (const _ of [1, 2]) {
    const { code, stdout, stderr } = await programs.run([process.execPath, example("work-queue/queue.js"), url]);
    expect([code, stdout.match(/\w\.png/g)?.sort()], stderr).toEqual([0, ["a.png", "b.png", "c.png"]]);
  }
});

test("editor: a newcomer gets the text with nobody else online", async ({ browser, programs }) => {
  await buildEditor(programs);
  const { url } = await programs.dev("--pages", "dist");
  const author = await editor(browser, programs, url);
  await author.type("Shopping list");
  for (const width of [1280, 390]) {
    await author.page.setViewportSize({ width, height: 500 });
    await author.page.screenshot({ path: join(SCREENS, `example-editor-${width}.png`) });
  }
  await author.page.close();
  await (await editor(browser, programs, url)).sees("Shopping list");
});

/** Starts the host behind the manual's own nginx block. `edit` changes that block. */
async function behindNginx(programs: Programs, origin: string, edit: (block: string) => string) {
  const port = await freePort();
  const url = `https://localhost:${port}/remuda`;
  const host = await programs.host(["--url", url, "--origin", origin, "--trust-proxy"]);
  const [, block] = /```nginx\n(.*?)```/s.exec(readFileSync(join(ROOT, "pkg/docs/operate/self-hosting.md"), "utf8"));
  const { certificate, log } = await startNginx(programs, port, edit(block).replace("http://127.0.0.1:8339", host.url));
  return { log, env: { REMUDA_URL: url, NODE_EXTRA_CA_CERTS: certificate } };
}

const ROUTES = {
  directly: null,
  ...(FULL && {
    "behind nginx": { edit: (block) => block, logs: /GET \/remuda\/streams\/\w+\/cbqs HTTP\/1.1" 101.*Chrome/ },
    "behind nginx without WebSockets": {
      edit: (block) => block.replace(/.*Upgrade.*/, ""),
      logs: /POST \/remuda\/streams\/\w+\/cbqs HTTP\/2.0" 200/,
    },
  }),
};

for (const [name, nginx] of Object.entries(ROUTES)) {
  test(`access-server ${name}: two users edit an encrypted document until one is removed`, async ({
    browser,
    programs,
  }) => {
    const PORT = await freePort();
    const origin = `http://127.0.0.1:${PORT}`;
    const { env, log } = nginx
      ? await behindNginx(programs, origin, nginx.edit)
      : { env: { REMUDA_URL: (await programs.host(["--origin", origin])).url } };
    await Promise.all([buildEditor(programs), programs.run([...REMUDA, "keygen"])]);
    const { output } = await programs.start([process.execPath, example("access-server/server.js")], /bob: /, {
      ...env,
      PORT,
    });
    const [alice, bob, stranger] = await Promise.all(
      [...output.match(/http\S+#\S+/g), origin].map((url) => editor(browser, programs, url)),
    );
    await expect(stranger.page.getByRole("status")).toContainText("client/access-denied");
    await alice.type("shared");
    await bob.sees("shared");
    const removal = await programs.run(
      [...REMUDA, "stream", "remove-member", "team", "bob", "--node", env.REMUDA_URL],
      env,
    );
    expect(removal.code, removal.stderr).toBe(0);
    await alice.type("private");
    await expect(bob.page.getByRole("status")).toContainText("removed");
    await expect(bob.page.getByRole("textbox")).not.toContainText("private");
    if (nginx) await expect.poll(log).toMatch(nginx.logs);
  });
}
