/** The `cluster` fixture: provider and owner on PostgreSQL, a backup, a browser, and the storage folders of Node clients. */
import { mkdirSync, readFileSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { PAGES } from "../support/pages.js";
import { Postgres } from "../support/postgres.js";
import { expect, PROVIDER } from "../support/programs.js";
import type { Deploy, Deployment } from "./deployment.js";
import { saveBrowser } from "./fixture.js";
import { createFile } from "./folder.js";
import { inStream, startAccessServer, stream } from "./host.js";

export const [signed, log, moved] = [inStream("signed"), inStream("log"), inStream("moved")];
export const offline = <T>(user: T) => ({ ...user, offline: true });
export const MESSAGE_ID = "33".repeat(32);
/** Its two chunks stay small in the fixture only if the second is short. */
export const FILE = { text: "0123456789abcdef", times: 32_769 };

export type ClusterExpected = Awaited<ReturnType<typeof captureCluster>>;

export function startProvider(deployment: Deployment, ...storage: string[]) {
  const { providerUrl, origin, clockFlags } = deployment;
  const flags = ["--topics", "--backups", "backups", "--listen", new URL(providerUrl).host, "--origin", origin];
  return deployment.start([PROVIDER, "host", ...storage, ...flags, ...clockFlags]);
}

export const inDatabase = ({ state }: Deployment) => ["--database", state, "--key-file", "owner/provider.key"];

/** Starts PostgreSQL as the owner's state. With `fixture`, it loads that fixture's dump. */
export async function startDatabase(deployment: Deployment, fixture?: string): Promise<Postgres> {
  const postgres = await Postgres.start(deployment.programs);
  if (fixture) await postgres.load(gunzipSync(readFileSync(join(fixture, "database.sql.gz"))));
  deployment.state = postgres.url;
  return postgres;
}

export async function captureCluster(fixture: string, deploy: Deploy) {
  const deployment = await deploy({ pages: PAGES, hasHost: true });
  const { folder } = deployment.programs;
  const postgres = await startDatabase(deployment);
  mkdirSync(join(folder, "owner"));
  createFile(join(folder, "owner/provider.key"), `${"42".repeat(32)}\n`);
  const provider = await startProvider(deployment, ...inDatabase(deployment));
  await deployment.remuda("keygen", "--out", "owner/keys.json");
  await stream(deployment, "create signed");
  await stream(deployment, "create log --class standard --no-encrypted");
  await stream(deployment, "create moved --no-authors");
  await startAccessServer(deployment);
  const saved = await deployment.signed();
  const other = await deployment.signed(await deployment.otherBrowser());
  const bot = deployment.bot();

  await other.post(signed("mallory"), "before the removal");
  await other.write(signed("mallory"), "notes", "By Mallory.", "whenArchived");
  await stream(deployment, "remove-member signed mallory");
  await saved.write(signed("alice"), "notes", " By Alice.", "whenArchived");
  await bot.write(signed("bot"), "notes", " By the bot.", "whenDurable");
  await saved.pack(signed("alice"), "packed 1", "packed 2", "packed 3");
  const file = await saved.upload(signed("alice"), FILE.text, FILE.times);
  const smallFile = await bot.upload(signed("bot"), "From the bot.", 1);
  await bot.post(signed("bot"), "last");
  await saved.post(log("alice"), "first");
  const sequence = await bot.post(log("bot"), "last", MESSAGE_ID);
  const expected = {
    file,
    smallFile,
    sequence,
    chat: await saved.chat(signed("alice"), "last"),
    log: await saved.chat(log("alice"), "last"),
    notes: await saved.runs(signed("alice"), "notes"),
  };
  expect(await bot.chat(signed("bot"), "last")).toEqual(expected.chat);
  await bot.converse(deployment.providerUrl, "first");

  // Alice follows the redirection. Carol is still on the old stream, with text and an append that only she has.
  await saved.write(moved("alice"), "plan", "Copied.", "whenArchived");
  await saved.runs(moved("carol"), "plan");
  await saved.write(offline(moved("carol")), "plan", " Unsent.", "whenStored");
  await saved.post(offline(moved("carol")), "unsent");
  await stream(deployment, "recover moved --yes");
  await saved.write(moved("alice"), "after", "After the recovery.", "whenArchived");

  await bot.post(offline(log("bot")), "unsent");
  await saveBrowser(fixture, deployment.page, deployment.origin);
  const backup = await stream(deployment, "backup --without-state");
  renameSync(resolve(folder, backup.folder), join(folder, "backup"));
  await provider.end("SIGTERM");
  createFile(join(fixture, "database.sql.gz"), gzipSync(await postgres.dump()));
  deployment.save(fixture, ["owner", "backup", "bot", "mls-sender", "mls-receiver"], expected);
  return expected;
}
