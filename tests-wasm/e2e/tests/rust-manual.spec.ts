/** A crate outside the workspace builds the manual's Rust code as the manual says. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { APP } from "../support/rust-app.js";

const TARGET = process.env.REMUDA_WASM_TARGET_DIR ?? join(ROOT, "target");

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
  cpSync(join(APP, "src/manual.rs"), join(folder, "src/lib.rs"));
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

test("a git dependency builds with the manual's commands, and runs its chat", async ({ context, programs }) => {
  test.setTimeout(1_800_000);
  await build(programs);
  const team = await startHosted(programs, { encrypted: true, authors: true });
  team.page = readFileSync(join(APP, "index.html"), "utf8").replace("app.js", "page.js");
  await context.addCookies([{ name: "user", value: "alice", url: team.url }]);
  await context.route("**/dist/*", (route) =>
    route.fulfill({ path: join(programs.folder, new URL(route.request().url()).pathname) }),
  );
  const page = await context.newPage();
  await page.goto(team.url);
  await page.evaluate(async () => {
    await rust.default();
    void rust.startChat();
  });
  await expect(page.locator("pre")).toContainText('Some("alice"): Hello (Confirmed)');
});
