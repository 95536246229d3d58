/** The files of `remuda init`. The `pack` suite installs and runs the application. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const PACKAGE = realpathSync(join(import.meta.dirname, ".."));

function project() {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), "remuda-init-")));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const command = [join(PACKAGE, "bin/remuda.mjs"), "init"];
  return {
    cwd,
    init: (...args: string[]) => spawnSync(process.execPath, [...command, ...args], { cwd, encoding: "utf8" }),
    manifest: (folder: string) => JSON.parse(readFileSync(join(cwd, folder, "package.json"), "utf8")),
  };
}

test("the application has its own tarballs, and needs no platform package of another system", () => {
  const { cwd, init, manifest } = project();
  const tarballs = ["remuda-1.tgz", "remuda-provider-darwin-arm64-1.tgz", "remuda-provider-linux-x64-1.tgz"];
  for (const name of [...tarballs, "remuda-provider-linux-x64-0.tgz"]) writeFileSync(join(cwd, name), name);
  const installed = { remuda: "file:remuda-1.tgz", "remuda-provider-darwin-arm64": `file:${tarballs[1]}`, other: "1" };
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ dependencies: installed }));
  expect(init()).toMatchObject({ status: 0, stdout: expect.stringContaining("cd remuda-app") });
  const { dependencies, optionalDependencies } = manifest("remuda-app");
  expect([dependencies.remuda, ...Object.values(optionalDependencies)]).toEqual(
    tarballs.map((name) => `file:vendor/${name}`),
  );
  expect(Object.keys(dependencies).join()).not.toMatch(/other|provider/);
  expect(readdirSync(join(cwd, "remuda-app/vendor")).sort()).toEqual(tarballs);
});

test.each([
  ["file:linked", "file:vendor/remuda-1.0.0.tgz"],
  ["git+https://example.com/remuda", "git+https://example.com/remuda"],
])("the source %s becomes %s", (remuda, expected) => {
  const { cwd, init, manifest } = project();
  mkdirSync(join(cwd, "linked"));
  writeFileSync(join(cwd, "linked/package.json"), JSON.stringify({ name: "remuda", version: "1.0.0" }));
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ dependencies: { remuda } }));
  expect(init("apps/one").status).toBe(0);
  expect(manifest("apps/one").dependencies.remuda).toBe(expected);
});

test.each(["server.js", "web"])("it writes nothing if the file %s exists", (name) => {
  const { cwd, init } = project();
  mkdirSync(join(cwd, "app"));
  writeFileSync(join(cwd, "app", name), "mine");
  expect(init("app")).toMatchObject({ status: 3, stderr: expect.stringContaining(name) });
  expect([readdirSync(join(cwd, "app")), readFileSync(join(cwd, "app", name), "utf8")]).toEqual([[name], "mine"]);
});
