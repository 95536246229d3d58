/** The `exports` fixture: an export of each class of stream and of a recovered one, with the results of their audits. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";
import type { Deploy, Deployment } from "./deployment.js";
import { createFile } from "./folder.js";
import { inStream, startAccessServer, stream, team } from "./host.js";
import { createTeam } from "./team-stream.js";

/** The header's length follows the magic and its tag (`spec/EXPORTS.md`). */
const HEADER_LENGTH_AT = 9;
const HEADER_AT = 13;

/** The terms in an export's header, which must have the owner's signature. */
function signedTerms(file: string): object {
  const bytes = readFileSync(file);
  const header = JSON.parse(bytes.toString("utf8", HEADER_AT, HEADER_AT + bytes.readUInt32BE(HEADER_LENGTH_AT)));
  expect(header.termsSignature).toMatch(/^[0-9a-f]{128}$/);
  return JSON.parse(header.terms);
}

/** Exports the lane `chat` from the access endpoint at `path`, and saves the file with its audit. */
async function saveExport(
  deployment: Deployment,
  fixture: string,
  file: string,
  path: string,
  flags: string[],
): Promise<void> {
  const source = [deployment.origin + path, "--token", "reader"];
  const output = await deployment.remuda("export", ...source, "--lanes", "chat", "--files", ...flags, "--out", file);
  const keys = output.slice(output.indexOf("--stream")).trim().split(" ");
  const lines = (await deployment.remuda("audit", file, ...keys, "--json")).trim().split("\n");
  const entries = lines.map((line) => JSON.parse(line));
  const report = entries.pop();
  createFile(join(fixture, file), readFileSync(join(deployment.programs.folder, file)));
  createFile(join(fixture, `${file}.json`), `${JSON.stringify({ keys, entries, report }, null, 2)}\n`);
}

export async function captureExports(fixture: string, deploy: Deploy): Promise<void> {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  await deployment.host();
  await createTeam(deployment, "--encrypted --authors");
  await stream(deployment, "create log --class standard --no-encrypted --no-authors");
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

    await saveExport(deployment, fixture, `${name}.export`, user("reader").path, flags);
  }
  expect(signedTerms(join(fixture, "team.export"))).toEqual({ isStrict: true });

  await stream(deployment, "recover team --yes");
  await signed.post(team("alice"), "after the recovery");
  await saveExport(deployment, fixture, "recovered.export", team("reader").path, ["--after", "team.export"]);
  expect(signedTerms(join(fixture, "recovered.export"))).toMatchObject({ copy: { isRestored: true } });
}
