/** The `exports` fixture: an export of each class of stream, with the entries and the report of its audit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PAGES } from "../support/pages.js";
import type { Deploy } from "./deployment.js";
import { createFile } from "./folder.js";
import { inStream, startAccessServer, stream, team } from "./host.js";
import { createTeam } from "./team-stream.js";

export async function captureExports(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await stream(deployment, "create log --class standard");
  await startAccessServer(deployment);
  const access = await deployment.access();
  const signed = await deployment.signed();
  const other = await deployment.signed(await deployment.otherBrowser());
  await signed.write(team("alice"), "notes", "By Alice.", "whenArchived");
  await other.write(team("mallory"), "notes", " By Mallory.", "whenDurable");

  for (const [name, flags] of Object.entries({ team: ["--documents", "notes"], log: [] })) {
    const user = inStream(name);
    await other.post(user("mallory"), "before the removal");
    await stream(deployment, `remove-member ${name} mallory`);
    await access.append(user("alice"), "private", "not exported");
    await signed.pack(user("alice"), "packed 1", "packed 2");
    await signed.post(user("alice"), JSON.stringify({ file: await signed.upload(user("alice"), "Attached.", 1) }));

    const file = `${name}.export`;
    const source = [deployment.origin + user("reader").path, "--token", "reader"];
    const output = await deployment.remuda("export", ...source, "--lanes", "chat", "--files", ...flags, "--out", file);
    const keys = output.slice(output.indexOf("--stream")).trim().split(" ");
    const lines = (await deployment.remuda("audit", file, ...keys, "--json")).trim().split("\n");
    const entries = lines.map((line) => JSON.parse(line));
    const report = entries.pop();
    createFile(join(fixture, file), readFileSync(join(deployment.programs.folder, file)));
    createFile(join(fixture, `${file}.json`), `${JSON.stringify({ keys, entries, report }, null, 2)}\n`);
  }
}
