/** Files in the backups of `remuda-provider`, and the memory that a large transfer needs. */
import { createHash, randomBytes } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { BrowserContext, Page } from "@playwright/test";
import type { Remuda } from "remuda";
import { createStream, migrateStream, recoverStream } from "remuda/admin";
import { deleteFile, type FileReference, getFile, getFileBlob, listFiles, putFile } from "remuda/files";
import { FULL, SHELL_OPTIONS } from "../../support/machine.mjs";
import { refusal, startHosted } from "../support/hosted.js";
import { startOwned } from "../support/owner.js";
import { expect, PRODUCTION, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const CHUNK = 512 << 10;
const CHAT = { lane: "chat" };

const digest = (bytes: Uint8Array | string): string => createHash("sha256").update(bytes).digest("hex");

async function digestOf(remuda: Remuda, reference: FileReference, options = {}): Promise<string> {
  return digest(
    new Uint8Array(await (await getFileBlob(remuda, reference, { cache: false, ...options })).arrayBuffer()),
  );
}

async function listed(remuda: Remuda, options = {}): Promise<string[]> {
  const hashes: string[] = [];
  for await (const { hash } of listFiles(remuda, options)) hashes.push(hash);
  return hashes;
}

test("references outlive a restore, a recovery and a migration to the other class", async ({ programs }) => {
  const team = await startOwned(programs, { encrypted: true }, ["--backups", "backups"]);
  team.rights.alice = { closeLanes: true };
  const [alice, data] = [await team.join("alice"), randomBytes(CHUNK + 1)];
  const [named, own] = [await putFile(alice, data, CHAT), await putFile(alice, "mine", CHAT)];
  const { lane } = await alice.createLane();
  const closed = await putFile(alice, "in a closed lane", { lane });
  await alice.closeLane(lane);
  const { folder } = (await team.run("stream backup")).json;
  const late = await putFile(alice, "after the backup", CHAT);
  await alice.close();
  await team.host.end();
  await programs.start([PRODUCTION, "--data", folder, "--listen", new URL(team.host.url).host]);

  const recovery = await recoverStream({ ...team.owner, confirm: () => true });
  team.admin = recovery.stream;
  team.rights.bob = { lanes: ["chat"] };
  const bob = await team.join("bob");
  expect([recovery.files, await digestOf(bob, named)]).toEqual([3, digest(data)]);
  expect(await refusal(getFile(bob, closed))).toMatch(/^client\/file-denied/);
  expect(await refusal(getFile(bob, late))).toMatch(/^client\/file-not-found/);
  const newer = await putFile(await team.join("alice"), "a new lane", { lane: "news" });

  const to = await createStream({ ...team.owner, name: "queue", class: "standard", encrypted: true });
  const redirect = () => Object.assign(team, { admin: to });
  expect((await migrateStream({ from: team.admin, to, redirect, copy: async () => undefined })).files).toBe(4);
  team.rights.bob = { lanes: ["chat", "news"] };
  const [moved, reader] = [await team.join("alice"), await team.join("bob")];
  const digests = await Promise.all([digestOf(reader, named), digestOf(reader, newer), digestOf(moved, closed)]);
  expect(digests).toEqual([data, "a new lane", "in a closed lane"].map(digest));
  await deleteFile(moved, own);
  expect(await listed(reader, CHAT)).toEqual([named.hash]);
});

async function tab(context: BrowserContext, url: string): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async () => {
    window.client = await app.remuda.connect("/access");
  });
  return page;
}

test("100 MB move in flat memory in Node", async ({ programs }) => {
  test.skip(!FULL, "runs with --full");
  const [team, path, hash] = [await startHosted(programs), join(programs.folder, "large"), createHash("sha256")];
  for (let written = 0; written < 100; written++) {
    const bytes = randomBytes(1_000_000);
    appendFileSync(path, bytes);
    hash.update(bytes);
  }
  const script = `
    import { createHash } from "node:crypto";
    import { openAsBlob } from "node:fs";
    import { connect } from "${ROOT}/pkg/dist/node.js";
    import { getFile, putFile } from "${ROOT}/pkg/dist/files.js";
    const [remuda, hash] = [await connect("${team.url}", { token: "alice" }), createHash("sha256")];
    const held = () => (gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers);
    await putFile(remuda, "warm", { lane: "chat" });
    let [base, peak, calls] = [held(), 0, 0];
    const onProgress = () => calls++ % 10 || (peak = Math.max(peak, held() - base));
    const reference = await putFile(remuda, await openAsBlob("${path}"), { lane: "chat", onProgress });
    for await (const bytes of await getFile(remuda, reference, { onProgress })) hash.update(bytes);
    console.log(JSON.stringify({ peak, hash: hash.digest("hex") }));
    await remuda.close();`;
  writeFileSync(join(programs.folder, "move.mjs"), script);
  const { stdout, stderr } = await programs.run([process.execPath, "--expose-gc", "move.mjs"]);
  console.log(stdout);
  expect([stderr, JSON.parse(stdout).hash]).toEqual(["", hash.digest("hex")]);
  expect(JSON.parse(stdout).peak).toBeLessThan(20e6);
});

test("100 MB move in flat memory in a browser", async ({ playwright, programs }) => {
  test.skip(!FULL, "runs with --full");
  const [team, path] = [await startHosted(programs), join(programs.folder, "large")];
  for (let written = 0; written < 100; written++) appendFileSync(path, randomBytes(1_000_000));
  const args = [...(SHELL_OPTIONS.args ?? []), "--js-flags=--expose-gc", "--enable-precise-memory-info"];
  await using browser = await playwright.chromium.launch({ ...SHELL_OPTIONS, args });
  const page = await tab(await browser.newContext(), team.url);
  await page.evaluate(() => document.body.append(Object.assign(document.createElement("input"), { type: "file" })));
  await page.setInputFiles("input", path);
  const { size, peak, control } = await page.evaluate(async () => {
    // The page collects and reads in one task, so it makes no garbage between them.
    const held = (): number => {
      gc();
      gc();
      return performance.memory.usedJSHeapSize;
    };
    let [base, peak, calls, size] = [held(), 0, 0, 0];
    const onProgress = (): void => {
      if (calls++ % 5 === 0) peak = Math.max(peak, held() - base);
    };
    const [file] = document.querySelector("input").files;
    const reference = await app.files.putFile(client, file, { lane: "chat", onProgress });
    for await (const bytes of await app.files.getFile(client, reference, { cache: false, onProgress }))
      size += bytes.length;
    window.retained = new Uint8Array(30e6);
    // Chromium repeats its last reading for 50 ms.
    await new Promise((resolve) => setTimeout(resolve, 100));
    return { size, peak, control: held() - base };
  });
  console.log({ peak, control });
  expect(size).toBe(100e6);
  expect(control, "the reading includes buffers").toBeGreaterThan(25e6);
  expect(peak).toBeLessThan(20e6);
});
