/** The starter and the wiki after a lost disk. Only a backup and the key file are left. */
import { chownSync, cpSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { connect } from "remuda";
import { freePort } from "../support/ports.js";
import { expect, PRODUCTION, type Programs } from "../support/programs.js";
import { ROOT } from "../support/root.js";
import { test } from "../support/wiki-team.js";

/** Moves the backup that a command has printed to `saved`. */
function loseDisk({ folder }: Programs, printed: string, keyFile: string): void {
  const data = join(folder, "disk");
  cpSync(resolve(folder, JSON.parse(printed).folder), join(folder, "saved"), { recursive: true });
  const keys = readFileSync(join(data, keyFile));
  rmSync(data, { recursive: true, maxRetries: 5 });
  mkdirSync(data);
  writeFileSync(join(data, keyFile), keys);
}

const isDown = (url: string) =>
  fetch(url).then(
    () => false,
    () => true,
  );

test("the starter restores its own provider, and refuses to guess about a separate one", async ({ programs }) => {
  cpSync(join(ROOT, "pkg/template"), programs.folder, { recursive: true });
  cpSync(join(programs.folder, "web"), join(programs.folder, "dist"), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(programs.folder, "node_modules"));
  writeFileSync(join(programs.folder, "package.json"), '{ "type": "module" }');
  // A checkout has no platform package. The `pack` suite runs the file unchanged.
  const launcher = join(programs.folder, "provider.js");
  writeFileSync(
    launcher,
    readFileSync(launcher, "utf8").replace("process.execPath, [REMUDA, ", `${JSON.stringify(PRODUCTION)}, [`),
  );
  const env = { PORT: await freePort(), DATA_DIR: "disk", REMUDA_OPERATOR_TOKEN: "" };
  const url = `http://127.0.0.1:${env.PORT}`;
  const server = await programs.start([process.execPath, "start.js"], /Open http/, env);
  const run = (line: string, more = {}) =>
    programs.run([process.execPath, "stream.js", ...line.split(" ")], { ...env, ...more });
  async function say(text: string): Promise<unknown[]> {
    const { headers } = await fetch(`${url}/api/sign-in/bob`, { method: "POST", headers: { origin: url } });
    const [, token] = /session=([^;]+)/.exec(headers.get("set-cookie"));
    const client = await connect(`${url}/api/access`, { token });
    const chat = await client.messages("chat");
    await (await chat.append(text)).durable;
    const texts = [];
    for await (const { data } of chat) {
      texts.push(data);
      if (data === text) break;
    }
    await client.close();
    return texts;
  }

  await say("saved");
  const backup = await run("backup");
  expect(backup.code, backup.stderr).toBe(0);
  await server.end("SIGTERM");
  loseDisk(programs, backup.stdout, "keys.json");
  expect(await run("restore saved --yes", { REMUDA_URL: url })).toMatchObject({
    code: 3,
    stderr: expect.stringContaining("--data"),
  });
  expect(await run("restore saved --yes")).toMatchObject({ code: 0 });
  await server.start();
  expect(await say("later")).toEqual(["saved", "later"]);
});

test("the wiki backs up while it runs, and restores its pages and members", async ({ programs, visit }) => {
  const port = await freePort();
  const flags = ["--port", `${await freePort()}`, "--provider-port", `${port}`, "--provider-program", PRODUCTION];
  const command = [process.execPath, join(ROOT, "www/server/main.mjs"), "--data", "disk", ...flags];
  const server = await programs.start(command, /The wiki is at/);
  const run = (line: string) => programs.run([...command, ...line.split(" ")]);
  async function enter(name: string, link: string) {
    const member = await visit(link);
    await member.part("my-name").fill(name);
    await member.page.keyboard.press("Enter");
    await member.connected();
    return member;
  }
  const ada = await enter("Ada", /\S+#invite=\S+/.exec(server.output)[0]);
  await ada.addPage("Plans", "Before the backup.");
  await ada.verified();
  await (await enter("Eve", await ada.invite())).context.close();
  await ada.context.close();
  const backup = await run("--backup");
  expect(backup.code, backup.stderr).toBe(0);
  await server.end();
  await expect.poll(() => isDown(`http://127.0.0.1:${port}/health`)).toBe(true);
  loseDisk(programs, backup.stdout, "owner-keys.json");
  const disk = join(programs.folder, "disk");
  const roster = join(disk, "team.json");
  // Root restores the folder of the server's user.
  if (process.getuid?.() === 0) chownSync(disk, 10_001, 10_001);

  writeFileSync(roster, "");
  expect((await run("--restore saved")).stderr).toContain("team.json is damaged. Move it out");
  rmSync(roster);
  expect(await run("--restore saved")).toMatchObject({ code: 1, stdout: expect.stringMatching(/member .*"Eve"/) });
  expect(await run("--restore saved --remove Eva --yes")).toMatchObject({ code: 1 });
  for (const line of ["--restore saved --remove Eve --yes", "--restore saved --yes"])
    expect(await run(line)).toMatchObject({ code: 0, stdout: expect.stringMatching(/removed .*"Eve"/) });
  expect(statSync(roster).uid).toBe(statSync(disk).uid);
  const restored = await programs.start([...command, "--sign-in", "Ada"], /The wiki is at/);
  const device = await visit(/\S+#device=\S+/.exec(restored.output)[0]);
  await device.connected();
  await expect(device.editor.locator("p")).toHaveText(["Before the backup."]);
});
