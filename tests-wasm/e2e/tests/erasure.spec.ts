/** Erasure on the self-hosted provider, and beside the last release. The streams are not encrypted, so a search finds their text. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Remuda } from "remuda";
import * as today from "remuda/admin";
import { editDocument } from "remuda/yjs/keeper";
import { lastReleasePackage } from "../../support/last-release.mjs";
import { Cluster } from "../support/cluster.js";
import { startHosted } from "../support/hosted.js";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, PRODUCTION, REMUDA, TOKEN, test } from "../support/programs.js";

const SECRET = "the password is hunter2";
const importOld = (file: string) => import(pathToFileURL(join(lastReleasePackage(), "dist", file)).href);

function isOnDisk(folder: string, text: string): boolean {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.some(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(text));
}

async function read(remuda: Remuda) {
  const messages = [];
  for await (const message of await remuda.messages("chat", { through: "now" })) messages.push(message);
  return messages;
}

/** Writes three messages, and erases the second. */
async function writeAndErase(stream: today.StreamAdmin, isStored: () => boolean | Promise<boolean>): Promise<void> {
  await using writer = await stream.connect();
  const chat = await writer.messages("chat");
  for (const text of ["first", SECRET, "third"]) await (await chat.append(text)).durable;
  expect(await isStored()).toBe(true);
  await stream.erase((await read(writer))[1].position);
  expect(await isStored()).toBe(false);
  await using reader = await stream.connect();
  expect((await read(reader)).map(({ data }) => data)).toEqual(["first", "third"]);
}

for (const kind of ["fast", "standard"] as const) {
  test(`a message of a ${kind} stream leaves PostgreSQL`, async ({ programs }) => {
    const database = await Postgres.start(programs);
    new Cluster(programs, database, await freePort()).writeKey();
    const flags = ["--database", database.url, "--key-file", "provider.key", "--listen", "127.0.0.1:0"];
    const { url } = await programs.start([PRODUCTION, ...flags]);
    const owner = { node: url, token: TOKEN, keys: today.generateOwnerKeys(), state: database.url };
    const stream = await today.createStream({ ...owner, name: "team", class: kind, encrypted: false });
    await writeAndErase(stream, async () => (await database.dump()).includes(Buffer.from(SECRET).toString("hex")));
  });

  test(`a message of a ${kind} stream leaves the folder, and the last release reads past it`, async ({ programs }) => {
    const team = await startHosted(programs, { class: kind, authors: true, config: { retentionMs: Infinity } });
    await writeAndErase(team.admin, () => isOnDisk(join(programs.folder, "data"), SECRET));
    const { connect } = await importOld("node.js");
    const old = await programs.own<Remuda>(connect(team.url, { token: "bot" }));
    expect((await read(old)).map(({ data }) => data)).toEqual(["first", "third"]);
    expect(await old.evidence()).toEqual([]);
  });
}

test("deleting a document erases it from each stream that the last release has written", async ({ programs }) => {
  const flags = ["dev", "--port", String(await freePort()), "--data", "data"];
  const oldHost = await programs.start([process.execPath, join(lastReleasePackage(), "bin/remuda.mjs"), ...flags]);
  const old: typeof today = await importOld("admin-node.js");
  const owner = {
    node: oldHost.url,
    token: TOKEN,
    keys: old.generateOwnerKeys(),
    state: join(programs.folder, "state"),
  };
  const options = { ...owner, name: "team", encrypted: false };
  const before = await old.createStream(options);
  const keeper: { editDocument: typeof editDocument } = await importOld("yjs-keeper.js");
  await keeper.editDocument(before, "complaint", (doc) => doc.getText().insert(0, SECRET));
  await keeper.editDocument(before, "menu", (doc) => doc.getText().insert(0, "Soup"));
  await old.recoverStream({ ...options, confirm: () => true });
  await oldHost.end("SIGTERM");
  expect(isOnDisk(join(programs.folder, "data"), SECRET)).toBe(true);

  await programs.start([...REMUDA, ...flags]);
  const stream = await today.createStream(options);
  await stream.deleteDocument("complaint");
  expect(isOnDisk(join(programs.folder, "data"), SECRET)).toBe(false);
  await editDocument(stream, "menu", (doc) => expect(doc.getText().toString()).toBe("Soup"));
});
