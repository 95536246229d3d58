/** A crate outside the workspace builds `examples/rust-page` as the manual says, and runs it against `remuda host`. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Page } from "@playwright/test";
import { linkPlatformPackage } from "../support/platform-package.js";
import { freePort } from "../support/ports.js";
import { expect, type Programs, REMUDA, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { SCREENS } from "../support/test.js";

const EXAMPLE = join(ROOT, "examples/rust-page");
const TARGET = process.env.REMUDA_WASM_TARGET_DIR ?? join(ROOT, "target");
const GREETING = "Hello from Rust";
const PERMISSION_DENIED = "7";

/** Commits the working tree's crates to a new repository. Equal sources give the same commit, so cargo reuses its build. */
async function publishSources(): Promise<string> {
  const repository = join(TARGET, "remuda.git");
  rmSync(repository, { recursive: true, force: true });
  mkdirSync(repository, { recursive: true });
  const date = "2020-01-01T00:00:00Z";
  const env = { PATH: process.env.PATH, GIT_DIR: repository, GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date };
  const git = (...args: string[]) => promisify(execFile)("git", args, { cwd: ROOT, env });
  await git("init", "--bare");
  await git("--work-tree=.", "add", "Cargo.toml", "crate");
  await git("--work-tree=.", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-qm", "Sources");
  return pathToFileURL(repository).href;
}

function manualBlock(language: string): string {
  const page = readFileSync(join(ROOT, "pkg/docs/build/rust.md"), "utf8");
  return page.split(`\`\`\`${language}\n`)[1].split("```")[0];
}

async function build(programs: Programs): Promise<void> {
  const { folder } = programs;
  for (const name of ["src", "index.html"]) cpSync(join(EXAMPLE, name), join(folder, name), { recursive: true });
  writeFileSync(join(folder, "Cargo.toml"), manualBlock("toml").replace("REPOSITORY", await publishSources()));
  // The lock file keeps new releases of other crates out of this test.
  cpSync(join(ROOT, "Cargo.lock"), join(folder, "Cargo.lock"));
  symlinkSync(TARGET, join(folder, "target"));
  const { code, stderr } = await programs.run(["sh", "-ec", manualBlock("sh")], {
    PATH: dirname(process.env.WASM_BINDGEN) + delimiter + process.env.PATH,
    CARGO_TARGET_DIR: TARGET,
    // These only save time and disk space.
    CARGO_PROFILE_DEV_DEBUG: "false",
    CARGO_INCREMENTAL: "0",
  });
  expect(code, stderr).toBe(0);
}

async function serve(programs: Programs) {
  const port = await freePort();
  const env = { REMUDA_TOPICS_SECRET: crypto.randomUUID(), ...linkPlatformPackage(programs) };
  expect((await programs.run([...REMUDA, "keygen"])).code).toBe(0);
  const flags = ["--topics", "--data", ".remuda-host", "--origin", `http://127.0.0.1:${port}`];
  const listen = ["--listen", `127.0.0.1:${await freePort()}`];
  const host = await programs.start([...REMUDA, "host", ...flags, ...listen], /listening on/, env);
  programs.cleanups.push(() => host.end("SIGTERM"));
  const command = [process.execPath, join(EXAMPLE, "server.js")];
  return programs.start(command, /Open http/, { ...env, REMUDA_URL: host.url, PORT: port });
}

async function showsStream(page: Page, snapshot: string[], records: number): Promise<void> {
  const lines = [...snapshot.map((line) => `Snapshot: ${line}`), ...Array(records).fill(`Verified: ${GREETING}`)];
  await expect(page.locator("#stream li")).toHaveText(lines);
}

async function showsTopic(page: Page, before: number, messages: number): Promise<void> {
  const lines = [`Messages shown before this page load: ${before}`, ...Array(messages).fill(`New: ${GREETING}`)];
  await expect(page.locator("#topic li")).toHaveText(lines);
}

/** Runs in the page, because Chromium's network events can lack a body that the page has read as a stream. */
function recordDownloads(): void {
  const { fetch } = globalThis;
  globalThis.downloaded = "";
  globalThis.fetch = async (...request) => {
    const response = await fetch(...request);
    if (response.url.includes("/cbqs")) {
      const body = await response.clone().text();
      globalThis.downloaded += body;
    }
    return response;
  };
}

test("rust-page: a git dependency reads a stream and a topic, and resumes both", async ({
  browser,
  page,
  programs,
}) => {
  test.setTimeout(1_800_000);
  await build(programs);
  const server = await serve(programs);
  const started = "The server has started";
  const sockets: string[] = [];
  page.on("websocket", (socket) => sockets.push(socket.url()));

  await page.goto(server.url);
  await showsStream(page, [started], 1);
  await showsTopic(page, 0, 1);
  const other = await programs.own(browser.newPage());
  await other.goto(server.url);
  await showsStream(page, [started], 2);
  await showsTopic(page, 0, 2);
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 600 });
    await page.screenshot({ path: join(SCREENS, `example-rust-${width}.png`) });
  }

  // The other device writes while this one is away.
  await page.goto("about:blank");
  await other.reload();
  await showsStream(other, [started], 3);
  await showsTopic(other, 2, 1);
  await page.addInitScript(recordDownloads);
  await page.goto(server.url);
  await showsStream(page, [started], 4);
  await showsTopic(page, 2, 2);
  const downloaded = await page.evaluate<string>("downloaded");
  expect(downloaded.split(GREETING).length - 1, "only the new records are downloaded").toBe(2);

  await server.end();
  await server.start();
  await page.reload();
  await showsStream(page, [started, ...Array(4).fill(GREETING), started], 1);
  expect(sockets).toEqual([]);

  await other.getByRole("button", { name: "Sign out" }).click();
  await expect(other.getByText("Stopped: client/signed-out")).toHaveCount(2);

  // A false snapshot is refused with a stored position, and without one.
  for (const reader of [page, other]) {
    await reader.route("**/snapshot/content", (route) => route.fulfill({ body: "False" }));
    await reader.goto(server.url);
    await expect(reader.locator("#stream li")).toHaveText([/^Stopped: verify\/snapshot/]);
  }

  // A refused subscription ends the reader of the topic.
  const headers = {
    "access-control-allow-origin": "*",
    "access-control-expose-headers": "*",
    "content-type": "application/grpc-web+proto",
    "grpc-status": PERMISSION_DENIED,
  };
  await page.route("**/SubscribeStatic", (route) => route.fulfill({ headers }));
  await page.reload();
  await expect(page.locator("#topic li").last()).toHaveText(/^Stopped: backend\/status/);
});
