/** The files of `remuda init`. The `pack` suite installs and runs the application. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const PACKAGE = realpathSync(join(import.meta.dirname, ".."));

function project() {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), "remuda-init-")));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const command = [join(PACKAGE, "bin/remuda.mjs"), "init"];
  return {
    cwd,
    init: (...args: string[]) => spawnSync(process.execPath, [...command, ...args], { cwd, encoding: "utf8" }),
    dependencies: (folder: string) => JSON.parse(readFileSync(join(cwd, folder, "package.json"), "utf8")).dependencies,
  };
}

test("the application gets Remuda from the same source as the surrounding project", () => {
  const { cwd, init, dependencies } = project();
  const installed = { remuda: "file:remuda-1.tgz", "remuda-provider-linux-x64": "file:../native.tgz", other: "1" };
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ dependencies: installed }));
  expect(init()).toMatchObject({ status: 0, stdout: expect.stringContaining("cd remuda-app") });
  const found = dependencies("remuda-app");
  expect(found).toMatchObject({ remuda: "file:../remuda-1.tgz", "remuda-provider-linux-x64": "file:../../native.tgz" });
  expect(found).not.toHaveProperty("other");

  writeFileSync(join(cwd, "package.json"), JSON.stringify({ dependencies: { remuda: `file:${PACKAGE}` } }));
  expect(init("apps/linked").status).toBe(0);
  expect(resolve(cwd, "apps/linked", dependencies("apps/linked").remuda.slice("file:".length))).toBe(PACKAGE);
});

test.each(["server.js", "web"])("it writes nothing if the file %s exists", (name) => {
  const { cwd, init } = project();
  mkdirSync(join(cwd, "app"));
  writeFileSync(join(cwd, "app", name), "mine");
  expect(init("app")).toMatchObject({ status: 3, stderr: expect.stringContaining(name) });
  expect([readdirSync(join(cwd, "app")), readFileSync(join(cwd, "app", name), "utf8")]).toEqual([[name], "mine"]);
});
