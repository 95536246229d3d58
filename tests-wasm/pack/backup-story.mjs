// Follows the pages on hosting and backups as one story, with the command of the systemd unit.
// A folder stands in for /var/lib/remuda and the current user for `remuda`. No service manager runs.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort, Shell } from "./guide-runner.mjs";

/** Appends its argument, and prints the records of the lane. */
const MEMBER = `
  import { createStream } from "remuda/admin";
  const stream = await createStream({ name: "team", class: "standard" });
  const remuda = await stream.connect();
  await (await remuda.append({ lane: "chat", payload: process.argv[2] })).durable;
  for await (const { record, payload } of remuda.subscribe({ lanes: ["chat"] })) {
    if (record !== "application") continue;
    const text = new TextDecoder().decode(payload);
    console.log(text);
    if (text === process.argv[2]) break;
  }
  await remuda.close();
`;

/** `root` has the installed tarballs, and `cwd` is an empty folder in it. @type {(root: string, cwd: string) => Promise<void>} */
export async function backupStory(root, cwd) {
  /** @type {(path: string) => string} */
  const read = (path) => readFileSync(join(root, "node_modules/remuda", path), "utf8");
  const [unit, hosting, backup] = [
    "deploy/remuda-provider.service",
    "docs/operate/self-hosting.md",
    "docs/operate/backup.md",
  ].map(read);
  const [, user] = /^User=(.*)/m.exec(unit);
  assert.match(hosting, new RegExp(`^useradd .* ${user}$`, "m"));
  /** @type {(text: string) => string} */
  const here = (text) => text.replaceAll("/var/lib/remuda", join(cwd, "service"));
  const [backUp, restore] = Array.from(backup.matchAll(/^```\w+\n(.*?)^```/gms), ([, commands]) => here(commands));
  const address = `127.0.0.1:${await freePort()}`;
  const program = `$(echo ${root}/node_modules/remuda-provider-*/bin)`;
  const start = `${here(/^ExecStart=(.*)/m.exec(unit)[1]).replace("/usr/local/bin", program)} &`;
  const env = { REMUDA_URL: `http://${address}`, REMUDA_OPERATOR_TOKEN: randomUUID() };
  mkdirSync(join(cwd, "service"));
  writeFileSync(join(cwd, "member.mjs"), MEMBER);
  const shell = new Shell(cwd, { ...env, REMUDA_FLAGS: `--listen ${address}`, RUST_LOG: "error" });
  try {
    await shell.type(start);
    await shell.type("npx remuda keygen; node member.mjs saved");
    const [folder] = (await shell.type(backUp)).match(/(?<="folder": )".*"/g);
    await shell.type(`node member.mjs lost; kill $!; wait; BACKUP=${folder}`);
    await shell.type(`mv "$BACKUP" saved; BACKUP=saved; rm -r .remuda-private/state service\n${restore}`);
    await shell.type(start);
    await shell.type(backUp);
    assert.equal(await shell.type("node member.mjs later"), "saved\nlater\n");
  } finally {
    await shell.close();
  }
}
