/** The built package with `storage: { path }`, in this process and in processes that are killed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { findDriver } from "../dist/node/storage/sqlite.js";
import type { AccessOptions, Remuda } from "../dist/node.js";
import { connect, holderKey, memberKey, signOut } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";
import { RemudaProvider } from "../dist/yjs.js";

const provider = await startProvider({ class: "standard" });
const root = mkdtempSync(join(tmpdir(), "remuda-storage-"));
afterAll(async () => {
  await provider.close();
  rmSync(root, { recursive: true });
});

const newStorage = (): { path: string } => ({ path: join(root, crypto.randomUUID()) });
const newStream = (kind: "fast" | "standard") =>
  provider.createStream({ name: crypto.randomUUID(), class: kind, authors: false, users: { bot: {}, alice: {} } });
const id = (number: number): string => number.toString(16).padStart(64, "0");
const put = async (remuda: Remuda, payload: string, messageId?: string) =>
  (await remuda.append({ lane: "chat", payload, ordered: false, ...(messageId && { messageId }) })).durable;

async function open(url: string, options: AccessOptions): Promise<Remuda> {
  const remuda = await connect(url, options);
  onTestFinished(() => remuda.close());
  return remuda;
}

async function readThrough(remuda: Remuda, last: string): Promise<string[]> {
  const texts: string[] = [];
  for await (const item of remuda.subscribe({ lanes: ["chat"], from: "start" }))
    if (item.record === "application" && texts.push(new TextDecoder().decode(item.payload)) && texts.at(-1) === last)
      break;
  return texts;
}

/** Runs `body` with `remuda` in a process of its own. */
function startBot(url: string, storage: { path: string }, body: string) {
  const source = `
    import { connect } from ${JSON.stringify(new URL("../dist/node.js", import.meta.url))};
    const remuda = await connect(${JSON.stringify(url)}, ${JSON.stringify({ token: "bot", storage })});
    ${body}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const kill = (): Promise<unknown> => {
    child.kill("SIGKILL");
    return exited;
  };
  onTestFinished(async () => void (await kill()));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { child, exited, kill, line: async (): Promise<string> => (await lines.next()).value };
}

test.each(["fast", "standard"] as const)(
  "a producer that is killed at any point appends each id once: %s",
  async (kind) => {
    const [{ url }, storage] = [await newStream(kind), newStorage()];
    const body = `
    for (let number = 1; number <= 12; number++) {
      const ticket = await remuda.append({ lane: "chat", payload: String(number), messageId: number.toString(16).padStart(64, "0") });
      console.log(number);
      if (number % 4 === 0) await ticket.durable;
    }
    await remuda.close();`;
    for (const last of ["3", "9"]) {
      const bot = startBot(url, storage, body);
      while ((await bot.line()) !== last) expect(bot.child.exitCode).toBeNull();
      await bot.kill();
    }
    expect(await startBot(url, storage, body).exited).toEqual([0, null]);
    const alice = await open(url, { token: "alice" });
    await put(alice, "end");
    expect(await readThrough(alice, "end")).toEqual([
      ...Array.from({ length: 12 }, (_, index) => `${index + 1}`),
      "end",
    ]);
  },
);

test("a repeated id gets the first outcome, even after the outbox has forgotten it", async () => {
  const [{ url }, storage] = [await newStream("fast"), newStorage()];
  const before = await open(url, { token: "bot", storage });
  const [first, concurrent] = await Promise.all([put(before, "first", id(1)), put(before, "again", id(1))]);
  expect(concurrent).toEqual(first);
  await Promise.all(Array.from({ length: 270 }, () => put(before, "filler")));
  await expect.poll(async () => (await before.outbox().next()).value.entry, { timeout: 30_000 }).toBeGreaterThan(1n);
  await before.close();
  const after = await open(url, { token: "bot", storage });
  expect(await put(after, "restarted", id(1))).toEqual(first);
  await put(after, "end");
  expect((await readThrough(after, "end")).filter((text) => text !== "filler")).toEqual(["first", "end"]);
});

test("a killed client starts again without a network, and a second process is refused until then", async () => {
  const [stream, storage] = [await newStream("standard"), newStorage()];
  const bot = startBot(
    stream.url,
    storage,
    `await remuda.append({ lane: "chat", payload: "stored" });
    for await (const item of remuda.subscribe({ lanes: ["chat"] })) if (item.record === "application") break;
    console.log("read");
    await new Promise((resolve) => process.stdin.once("data", resolve));
    await remuda.append({ lane: "chat", payload: "unsent" });
    console.log("queued");`,
  );
  expect(await bot.line()).toBe("read");
  await expect(connect(stream.url, { token: "bot", storage })).rejects.toThrow(/^store\/blocked: Another process/);
  await provider.stop();
  bot.child.stdin.write("\n");
  expect(await bot.line()).toBe("queued");
  await bot.kill();

  const files = readdirSync(storage.path)
    .filter((name) => name !== ".gitignore")
    .map((name) => join(storage.path, name));
  expect(new Set(files.map((file) => statSync(file).mode & 0o777))).toEqual(new Set([0o600]));
  expect(statSync(storage.path).mode & 0o777).toBe(0o700);
  expect(files.filter((file) => readFileSync(file).includes("unsent"))).toEqual([]);

  const moved = newStorage();
  renameSync(storage.path, moved.path);
  const offline = await open(stream.url, { storage: moved, offline: true });
  expect([offline.status.storage, await readThrough(offline, "stored")]).toEqual(["ready", ["stored"]]);
  await offline.close();
  await provider.start();
  expect(await readThrough(await open(stream.url, { token: "bot", storage: moved }), "unsent")).toEqual([
    "stored",
    "unsent",
  ]);
  expect((await stream.admin.members()).map(({ memberKeys }) => memberKeys.length)).toEqual([1]);
});

test("a document's offline edit is stored in its own folder only, and sent by the next client", async () => {
  const { url } = await newStream("fast");
  const [one, other] = [newStorage(), newStorage()];
  const page = (remuda: Remuda): RemudaProvider => {
    const doc = new Y.Doc();
    onTestFinished(() => doc.destroy());
    return new RemudaProvider(remuda, "page", doc);
  };
  await (await open(url, { token: "bot", storage: one })).close();
  const watched = page(await open(url, { token: "bot", storage: other }));
  await watched.whenSynced;
  const offline = await open(url, { storage: one, offline: true });
  const edited = page(offline);
  edited.doc.getText().insert(0, "typed offline");
  await expect.poll(() => edited.stored, { timeout: 30_000 }).toBe(true);
  edited.doc.destroy();
  await offline.close();
  expect(watched.doc.getText().toJSON()).toBe("");
  page(await open(url, { token: "bot", storage: one }));
  await expect.poll(() => watched.doc.getText().toJSON(), { timeout: 30_000 }).toBe("typed offline");
});

test("two clients of one process share a folder, and signing out ends them and deletes their keys", async () => {
  const [{ url }, storage] = [await newStream("standard"), newStorage()];
  const [owner, follower] = [await open(url, { token: "bot", storage }), await open(url, { token: "bot", storage })];
  expect([owner.role, follower.role]).toEqual(["owner", "follower"]);
  const first = await put(follower, "once", id(1));
  await owner.close();
  expect(await put(follower, "once", id(1))).toEqual(first);
  await put(follower, "taken over");

  const keys = () => Promise.all([holderKey("default", { storage }), memberKey("default", { storage })]);
  const before = await keys();
  expect(before.map(({ privateKey }) => privateKey.extractable)).toEqual([false, false]);
  expect((await keys()).map(({ publicKey }) => publicKey)).toEqual(before.map(({ publicKey }) => publicKey));
  await signOut("default", { storage });
  await expect.poll(() => follower.status.halted?.code).toBe("client/signed-out");
  expect((await keys())[0].publicKey).not.toEqual(before[0].publicKey);
  await expect(connect(url, { storage, offline: true })).rejects.toThrow(/nothing is stored/);
  // The folder has forgotten the id, and would have answered with `first`. Only the provider knows it now.
  const afresh = await open(url, { token: "bot", storage });
  await expect(put(afresh, "afresh", id(1))).rejects.toThrow(/^provider\/idempotency-conflict/);
});

test("each fault of the option or the folder is named", async () => {
  const refusal = (storage: unknown) => expect(connect(provider.url, { storage } as AccessOptions)).rejects;
  await refusal("./data").toThrow(/^client\/invalid-argument.*`\{ path \}`/);
  await refusal({ path: "" }).toThrow(/^client\/invalid-argument.*storage\.path/);
  writeFileSync(join(root, "file"), "");
  await refusal({ path: join(root, "file") }).toThrow(/^store\/unavailable.*Name a folder/);
  const storage = newStorage();
  await holderKey("default", { storage });
  writeFileSync(join(storage.path, "remuda-holder-keys.remuda-db"), "damaged".repeat(1_000));
  await refusal(storage).toThrow(/^store\/corrupt.*remuda-holder-keys\.remuda-db/);
  await expect(holderKey()).rejects.toThrow(/^client\/key-store.*storage: \{ path \}/);
});

test.each([
  [20, undefined, "npm install better-sqlite3@12"],
  [20, "12.11.1", "install script has not run"],
  [20, "13.2.0", "npm install better-sqlite3@12"],
  [24, undefined, "npm install better-sqlite3@13"],
  [24, "12.11.1", "npm install better-sqlite3@13"],
  [24, "13.2.0", "npm run build-release"],
])("on Node %i, a driver of version %s that does not load gets the advice %j", (node, version, advice) => {
  const project = mkdtempSync(join(root, "project-"));
  if (version) {
    const driver = join(project, "node_modules/better-sqlite3");
    mkdirSync(driver, { recursive: true });
    writeFileSync(join(driver, "package.json"), JSON.stringify({ version }));
    writeFileSync(join(driver, "index.js"), "throw new Error('Could not locate the bindings file.');");
  }
  const bases = [join(project, "index.js"), join(root, "index.js")];
  expect(() => findDriver(bases, node)).toThrow(new RegExp(`^store/unavailable.*${advice}`));
});
