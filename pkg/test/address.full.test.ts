/** `REMUDA_URL` and connection errors of the commands. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { startProvider } from "../dist/testing/node.js";

const REMUDA = join(import.meta.dirname, "../bin/remuda.mjs");
const SAMPLE = join(import.meta.dirname, "../../www/public/samples/honest-fast.audit");
const PATIENCE = { timeout: 30_000 };

vi.stubEnv("REMUDA_DEV_PROVIDER", "").stubEnv("PATH", "");
const cwd = mkdtempSync(join(tmpdir(), "remuda-address-"));
const [running, stopped] = await Promise.all([startProvider({ writer: 20 }), startProvider()]);
await stopped.stop();
afterAll(async () => {
  await Promise.all([running.close(), stopped.close()]);
  rmSync(cwd, { recursive: true });
});

function start(args: string[], url: string): { child: ChildProcess; output: string } {
  const child = spawn(process.execPath, [REMUDA, ...args], { cwd, env: { ...process.env, REMUDA_URL: url } });
  const command = { child, output: "" };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text) => {
      command.output += text;
    });
  }
  return command;
}

async function run(args: string[], url: string): Promise<{ code: number; output: string }> {
  const command = start(args, url);
  const [code] = await once(command.child, "close");
  return { code, output: command.output };
}

await run(["keygen"], "");
const grant = Buffer.from(stopped.options.grant).toString("hex");

test.each([
  ["stream create", ["team"]],
  ["grant issue", ["team", "--holder", "11".repeat(32)]],
  ["grant verify", [grant]],
  ["keeper", []],
  ["tail", []],
  ["watch", []],
])("%s reads REMUDA_URL, and names it when the provider is stopped", async (command, args) => {
  const { code, output } = await run([...command.split(" "), ...args], stopped.url);
  expect(output).toContain(stopped.url);
  expect(output).toContain("Start the provider");
  expect(code).toBe(3);
});

test("a flag or an argument wins over REMUDA_URL", async () => {
  expect(await run(["stream", "create", "team", "--node", running.url], stopped.url)).toMatchObject({ code: 0 });
  expect(await run(["tail", running.url, "--count", "1"], stopped.url)).toMatchObject({ code: 0 });
});

test("a missing or malformed address names REMUDA_URL", async () => {
  expect((await run(["tail"], "")).output).toContain("Pass a URL, or set REMUDA_URL.");
  for (const args of [["stream", "show", "team"], ["tail"], ["keeper"]])
    expect((await run(args, "example.com")).output, args[0]).toContain("Correct REMUDA_URL");
});

test("REMUDA_URL is no trust root, and a stopped --node is named", async () => {
  expect(await run(["audit", SAMPLE], stopped.url)).toMatchObject({ code: 4 });
  expect(await run(["audit", SAMPLE, "--node", stopped.url], "")).toMatchObject({
    code: 3,
    output: expect.stringContaining(stopped.url),
  });
});

test("commands that keep running name a provider that stops", async () => {
  const commands = [["tail"], ["keeper"], ["watch", "--stall", "0.5"]].map((args) => start(args, running.url));
  onTestFinished(async () => {
    await Promise.all(commands.map(({ child }) => child.kill("SIGKILL") && once(child, "close")));
  });
  await expect.poll(() => commands.every(({ output }) => output !== ""), PATIENCE).toBe(true);
  await running.stop();
  const [tail, keeper, watch] = commands;
  for (const command of [tail, keeper])
    await expect.poll(() => command.output, PATIENCE).toContain(`No connection to the provider at ${running.url}.`);
  await expect.poll(() => watch.output, PATIENCE).toMatch(new RegExp(`stall: .*\\(${running.url}\\)`));
  await running.start();
  await expect.poll(() => tail.output, PATIENCE).toContain(`Connected to the provider at ${running.url}.`);
});
