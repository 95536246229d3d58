/** Devices forget what the owner has erased. Most streams are not encrypted, so a search of a device can find the text. */
import { join } from "node:path";
import type { Remuda } from "remuda";
import type { FileReference } from "remuda/files";
import { outcome } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { type OwnedTeam, startOwned } from "../support/owner.js";
import { startPortal } from "../support/portal.js";
import { resultOf, storedText } from "../support/stored-text.js";
import { follow, MemoryState, openDocument, put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = "the password is hunter2";
const CHAT = { lane: "chat" };
/** An open client checks its rights about once a minute. */
const CHECK_MS = 70_000;

const start = (world: World, kind = {}) =>
  startOwned(world, { authors: true, config: { retentionMs: Infinity }, ...kind });

async function visit(tab: Tab, url = "/access", options = {}) {
  const remuda: Remuda = await tab.imports.remuda.connect(url, options);
  const failures: string[] = [];
  remuda.addEventListener("failure", ({ detail: { failure } }) => failures.push(`${failure.code} ${failure.meaning}`));
  return {
    tab,
    remuda,
    failures,
    files: tab.imports.files,
    open: (name: string) => openDocument(tab.imports, remuda, name),
    read: async (file: FileReference) => (await tab.imports.files.getFileBlob(remuda, file, { retryMs: 0 })).text(),
    messages: async () => (await readAll(remuda)).map(({ data }) => data),
  };
}

async function readAll(remuda: Remuda) {
  const all = [];
  for await (const message of await remuda.messages("chat", { through: "now", onSkip() {} })) all.push(message);
  return all;
}

/** Files are always encrypted, so a test looks for their hashes. */
async function storedFiles({ realm }: Tab, files: FileReference[]): Promise<FileReference[]> {
  const database = await resultOf<IDBDatabase>(realm.scope.indexedDB.open("remuda-documents"));
  const keys = String(await resultOf(database.transaction("rows").objectStore("rows").getAllKeys()));
  database.close();
  return files.filter(({ hash }) => keys.includes(hash));
}

/** Counts the requests for the list of orders. `answer` may replace its body. */
function watchList(world: World, team: OwnedTeam) {
  const list = { requests: 0, answer: (honest: Uint8Array): Uint8Array => honest };
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (!request.url.endsWith("/erasures") || request.method !== "POST") return response;
      list.requests += 1;
      return new Response(list.answer(new Uint8Array(await response.arrayBuffer())), response);
    },
  }));
  return list;
}

async function recover(team: OwnedTeam): Promise<void> {
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
}

for (const kind of ["fast", "standard"] as const)
  test(`devices forget messages of a ${kind} stream in a lane that they no longer read`, async (world) => {
    const team = await start(world, { class: kind });
    const list = watchList(world, team);
    const [sender, closed] = [await visit(team.device("ada").open()), await visit(team.device("ben").open())];
    const chat = await sender.remuda.messages("chat");
    for (let number = 0; number < 100; number++) await chat.append(number % 2 ? `${SECRET} ${number}` : "kept text");
    await (await chat.append("last")).durable;
    const positions = (await readAll(sender.remuda)).flatMap(({ data, position }) =>
      data.includes(SECRET) ? position : [],
    );
    await closed.messages();
    await closed.tab.close();
    const second = await visit(sender.tab.device.open());
    await world.sleep(CHECK_MS);
    expect([list.requests, (await storedText(sender.tab)).includes(SECRET)]).toEqual([0, true]);

    await team.admin.erase(positions);
    await world.sleep(CHECK_MS);
    expect(list.requests, "one tab asks").toBe(1);
    const returned = await visit(closed.tab.device.open());
    await world.sleep(2_000);
    for (const { tab, failures } of [sender, second, returned]) {
      const text = await storedText(tab);
      expect([text.includes(SECRET), text.includes("kept text"), failures]).toEqual([false, true, []]);
    }
    await visit(await returned.tab.reload());
    await world.sleep(CHECK_MS);
    expect(list.requests, "a reload asks no more").toBe(2);
  });

test("a client that closes at once first applies the orders that its endpoint has announced", async (world) => {
  const team = await start(world);
  const first = await visit(team.device("ada").open());
  await (await (await first.remuda.messages("chat")).append(SECRET)).durable;
  const [{ position }] = await readAll(first.remuda);
  const tab = await first.tab.reload();
  await team.admin.erase(position);
  await (await tab.imports.remuda.connect("/access")).close();
  expect(await storedText(tab)).not.toContain(SECRET);
});

test("a false list deletes nothing, and the true one is applied later", async (world) => {
  const team = await start(world);
  const list = watchList(world, team);
  const ben = await visit(team.device("ben").open());
  await ben.open("plan").type(SECRET).whenDurable();
  await ben.tab.close();
  await team.admin.deleteDocument("plan");
  list.answer = (honest) => honest.map((byte, at) => (at === honest.length - 1 ? byte ^ 1 : byte));
  const lied = await visit(ben.tab.device.open());
  await world.sleep(10_000);
  expect(lied.failures).toEqual([expect.stringMatching(/^verify\/erasure-order/)]);
  list.answer = () => new Uint8Array(4);
  const withheld = await visit(await lied.tab.reload());
  await world.sleep(10_000);
  expect(withheld.failures).toEqual([expect.stringMatching(/lists 0 of the owner's \d erasure orders/)]);
  expect(await storedText(withheld.tab)).toContain(SECRET);
  list.answer = (honest) => honest;
  await world.sleep(60_000);
  expect(await storedText(withheld.tab)).not.toContain(SECRET);
});

test("deleted documents leave open tabs and a returning device, with their files", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  const names = Array.from({ length: 12 }, (_, number) => `plan ${number}`);
  const pages = names.map((name) => ada.open(name).type(SECRET));
  const menu = ada.open("menu").type("Soup on Monday");
  await Promise.all([...pages, menu].map((page) => page.whenArchived()));
  const laneOf = async (name: string) => ({ lane: (await ada.tab.imports.yjs.lanesOf(ada.remuda, name)).document });
  const files = [
    await ada.files.putFile(ada.remuda, "figure", await laneOf("plan 0")),
    await ada.files.putFile(ada.remuda, "photo", await laneOf("menu")),
  ];
  const [second, ben] = [await visit(ada.tab.device.open()), await visit(team.device("ben").open())];
  const paused = second.open("plan 0");
  await Promise.all([paused, ...[...names, "menu"].map(ben.open)].map((page) => page.whenSynced));
  paused.disconnect();
  for (const file of files) await ben.read(file);
  await ben.tab.close();

  for (const name of names) await team.admin.deleteDocument(name);
  await world.sleep(2_000);
  for (const page of [...pages, paused]) {
    expect([page.text, page.synced, page.error?.code]).toEqual(["", false, "client/history-missing"]);
    expect(page.error.message).toContain("deleted");
  }
  await menu.type("!").whenDurable();
  const returned = await visit(ben.tab.device.open());
  await world.sleep(2_000);
  for (const { tab, failures, remuda } of [ada, second, returned]) {
    const text = await storedText(tab);
    expect([text.includes(SECRET), text.includes("Soup"), failures]).toEqual([false, true, []]);
    expect([await storedFiles(tab, files), await remuda.evidence()]).toEqual([[files[1]], []]);
  }

  returned.tab.device.setOnline(false);
  const reopened = (await visit(await returned.tab.reload())).open("plan 0");
  expect(await refusal(reopened.whenSynced)).toMatch(/^client\/history-missing.*deleted/);
  expect(await refusal(pages[0].type("late words").whenDurable())).toMatch(/^provider\/lane-closed/);
  expect(await refusal(pages[0].whenStored())).toMatch(/^provider\/lane-closed/);
  expect(await storedText(ada.tab)).not.toContain("late words");
});

for (const isOpen of [true, false])
  test(`unsent edits and files of a deleted document are reported, and then go (open: ${isOpen})`, async (world) => {
    const team = await start(world);
    let ben = await visit(team.device("ben").open());
    const page = ben.open("plan").type(SECRET);
    await page.whenDurable();
    const { document: lane } = await ben.tab.imports.yjs.lanesOf(ben.remuda, "plan");
    const queue = await ben.files.fileQueue(ben.remuda);
    ben.tab.device.setOnline(false);
    await world.sleep(1_000);
    await page.type(" offline words").whenStored();
    const figure = await queue.add("figure", { lane, name: "figure.png" });
    await world.sleep(30_000);
    if (!isOpen) await ben.tab.close();
    await team.admin.deleteDocument("plan");
    ben.tab.device.setOnline(true);
    if (!isOpen) ben = await visit(ben.tab.device.open());
    await world.sleep(30_000);

    expect(ben.failures).toContainEqual(expect.stringMatching(`^provider/lane-closed.*deleted.*${lane}`));
    expect(ben.failures).toContainEqual(expect.stringMatching(/^client\/file-not-found.*figure.png/));
    if (isOpen) expect([page.saveError?.code, page.text]).toEqual(["provider/lane-closed", `${SECRET} offline words`]);
    expect(await storedText(ben.tab)).not.toMatch(/hunter2|offline words/);
    expect(await storedFiles(ben.tab, [figure])).toEqual([]);
    expect(await ben.tab.imports.remuda.countUnsent()).toEqual({ appends: 0, documents: 0, files: 0 });
    expect(team.provider.folder.filesWith("offline words")).toEqual([]);
  });

test("a device does not bring a deleted document to a recovered stream", async (world) => {
  const team = await start(world);
  const ben = await visit(team.device("ben").open());
  await Promise.all([ben.open("plan").type(SECRET).whenDurable(), ben.open("menu").type("Soup").whenDurable()]);
  // Until the device has stored that the edit is durable, it counts as unsent, and stays for the user to copy.
  await world.sleep(1_000);
  await ben.tab.close();
  await team.admin.deleteDocument("plan");
  await recover(team);
  const returned = await visit(ben.tab.device.open());
  const [plan, menu] = [returned.open("plan"), returned.open("menu")];
  await world.sleep(30_000);
  expect([plan.text, plan.error?.code, menu.text]).toEqual(["", "client/history-missing", "Soup"]);
  expect(await storedText(returned.tab)).not.toContain(SECRET);
  expect(team.provider.folder.filesWith(SECRET)).toEqual([]);
});

for (const kind of ["fast", "standard"] as const)
  test(`a device erases a message of a ${kind} stream that a restore has lost`, async (world) => {
    const team = await start(world, { class: kind });
    const device = team.device("ada");
    const before = await visit(device.open());
    const chat = await before.remuda.messages("chat");
    await (await chat.append("copied")).durable;
    const backup = team.provider.folder.copy();
    for (const text of [SECRET, "lost"]) await (await chat.append(text)).durable;
    const [, { position }] = await readAll(before.remuda);
    await before.tab.close();
    await team.admin.erase(position);
    team.provider.restart(backup);
    await recover(team);

    const returned = await visit(device.open());
    await world.sleep(5_000);
    expect([(await storedText(returned.tab)).includes(SECRET), await returned.messages()]).toEqual([false, ["copied"]]);
    const { remuda } = await visit(device.open(), "/access", { offline: "previous" });
    const { texts } = follow(remuda, "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(['"copied"', '"lost"']));
  });

for (const has of ["original", "copy"])
  test(`a device erases a message's ${has} in a stream that a restore has forgotten`, async (world) => {
    const team = await start(world, {});
    const writer = team.device("ben");
    const say = async (texts: string[]) => {
      const { remuda, tab } = await visit(writer.open());
      for (const text of texts) await (await (await remuda.messages("chat")).append(text)).durable;
      await tab.close();
    };
    const restore = async (folder) => {
      team.provider.restart(folder.copy());
      await recover(team);
    };
    await say(["copied"]);
    const backup = team.provider.folder.copy();
    await say(["gone"]);
    await restore(backup);
    await say([SECRET, "lost"]);
    if (has === "copy") {
      const later = team.provider.folder.copy();
      await say(["gone too"]);
      await restore(later);
    }
    const device = team.device("ada");
    const before = await visit(device.open());
    const [, { position }] = await readAll(before.remuda);
    await before.tab.close();
    await team.admin.erase(position);
    await restore(backup);

    const returned = await visit(device.open());
    await world.sleep(5_000);
    expect([(await storedText(returned.tab)).includes(SECRET), await returned.messages()]).toEqual([false, ["copied"]]);
    const { remuda } = await visit(device.open(), "/access", { offline: "previous" });
    const { texts } = follow(remuda, "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(['"copied"', '"lost"']));
  });

test("a client in memory forgets a deleted document too", async (world) => {
  const team = await start(world, { encrypted: true });
  const bot = await team.join("bot");
  const page = team.open(bot, "plan").type(SECRET);
  await page.whenArchived();
  page.destroy();
  await team.admin.deleteDocument("plan");
  await world.sleep(CHECK_MS);
  const again = team.open(bot, "plan");
  expect(await refusal(again.whenSynced)).toMatch(/^client\/history-missing.*deleted/);
  expect(again.text).toBe("");
});

test("a deleted file leaves every device, and no restore brings it back", async (world) => {
  const team = await start(world, { encrypted: true });
  const [ada, reading, closed] = await Promise.all(["ada", "ben", "cy"].map((user) => visit(team.device(user).open())));
  const files: FileReference[] = [];
  for (let number = 0; number < 20; number++) files.push(await ada.files.putFile(ada.remuda, `file ${number}`, CHAT));
  for (const file of files) await Promise.all([reading.read(file), closed.read(file)]);
  follow(reading.remuda);
  await closed.tab.close();
  await world.sleep(5_000);
  const backup = team.provider.folder.copy();

  const [kept, ...deleted] = files;
  expect(await refusal(reading.files.deleteFile(reading.remuda, kept))).toMatch(/^client\/file-denied/);
  await using own = await team.admin.connect();
  await team.server.imports.files.deleteFile(own, deleted[0]);
  await Promise.all(deleted.slice(1).map((file) => ada.files.deleteFile(ada.remuda, file)));
  await world.sleep(2_000);
  expect(await storedFiles(reading.tab, files), "a reader of the lane learns at once").toEqual([kept]);
  const returned = await visit(closed.tab.device.open());
  await world.sleep(CHECK_MS);
  for (const { tab, failures } of [ada, returned])
    expect([await storedFiles(tab, files), failures]).toEqual([[kept], []]);
  expect(await returned.read(await ada.files.putFile(ada.remuda, "file 1", CHAT)), "the same content").toBe("file 1");

  team.provider.restart(backup);
  await recover(team);
  const newcomer = await visit(team.device("dan").open());
  expect(await newcomer.read(kept)).toBe("file 0");
  for (const file of deleted) expect(await refusal(newcomer.read(file))).toMatch(/^client\/file-not-found/);
});

test("the endpoint erases a file only by the provider's rule", async (world) => {
  const team = await start(world);
  const { putFile, deleteFile, getFile } = team.node.imports.files;
  const ada = await team.join("ada");
  const file = await putFile(ada, "text", CHAT);
  team.rights = { elsewhere: { role: "admin", lanes: ["other"] }, admin: { role: "admin" }, ada: { role: "viewer" } };
  for (const client of [await team.join("elsewhere"), await team.join("ben"), ada])
    expect(await refusal(deleteFile(client, file))).toMatch(/^client\/file-denied/);
  const admin = await team.join("admin");
  await deleteFile(admin, { hash: "ab".repeat(32) });
  expect((await team.admin.state.load()).erasedFiles).toBeUndefined();
  team.portal = 503;
  expect(await refusal(deleteFile(admin, file, { retryMs: 1_000 }))).toMatch(/^client\/file-unreachable/);
  team.portal = 0;
  await deleteFile(admin, file);
  await deleteFile(admin, file);
  expect((await team.admin.state.load()).erasedFiles).toMatchObject([{ hash: file.hash }]);
  expect(await refusal(getFile(admin, file))).toMatch(/^client\/file-not-found/);
});

test("an endpoint that calls `access` itself still lets a member delete a file", async (world) => {
  const team = await start(world);
  const url = "http://127.0.0.1:3001";
  team.server.serve(url, async (request) =>
    Response.json(await team.admin.access({ ...(await request.json()), user: "ada" })),
  );
  const { putFile, deleteFile, getFile } = team.node.imports.files;
  const ada = await team.node.imports.remuda.connect(url);
  const file = await putFile(ada, "text", CHAT);
  await deleteFile(ada, file);
  expect(await refusal(getFile(ada, file))).toMatch(/^client\/file-not-found/);
});

test("a server without the operator token stores a file's erasure for later", async (world) => {
  const team = await start(world, { authors: false });
  let hasToken = false;
  team.server.link.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      hasToken || !request.url.includes("/admin/")
        ? server.fetch(request, from)
        : Response.json({ message: "the operator token is missing" }, { status: 401 }),
  }));
  const [ada, ben] = [await visit(team.device("ada").open()), await visit(team.device("ben").open())];
  const files = await Promise.all(["a", "b", "c"].map((text) => ada.files.putFile(ada.remuda, text, CHAT)));
  for (const file of files) await ben.read(file);
  expect(await refusal(ben.files.deleteFile(ben.remuda, files[0]))).toMatch(/^client\/file-denied/);
  await ada.files.deleteFile(ada.remuda, files[1]);
  expect(await refusal(ada.read(files[1]))).toMatch(/^client\/file-not-found/);
  hasToken = true;
  await team.join("cy");
  await world.sleep(CHECK_MS);
  expect(await storedFiles(ben.tab, files)).toEqual([files[0], files[2]]);
});

test("an interrupted upload starts afresh after its file was erased", async (world) => {
  const team = await start(world);
  const ada = await visit(team.device("ada").open());
  const interrupt = ({ loaded }) => {
    if (loaded > 0) throw new Error("the page has failed");
  };
  await outcome(ada.files.putFile(ada.remuda, "text", { ...CHAT, onProgress: interrupt }));
  const { value: stored } = await ada.files.listFiles(ada.remuda).next();
  await ada.files.deleteFile(ada.remuda, stored);
  const file = await ada.files.putFile(ada.remuda, "text", CHAT);
  expect([file.hash === stored.hash, await ada.read(file)]).toEqual([false, "text"]);
});

/** Gives a device a message, a document and a file of each tenant. */
async function useTenants(world: World) {
  const site = startPortal(world, { authors: true });
  const device = world.device("alice");
  const enter = (tenant: string, options = {}, tab = device.open()) =>
    visit(tab, `/${tenant}`, { token: "alice", ...options });
  const files: FileReference[] = [];
  const pages = [];
  for (const tenant of ["acme", "globex"]) {
    const page = await enter(tenant);
    await put(page.remuda, JSON.stringify(`message of ${tenant}`));
    await page.messages();
    await page.open("plan").type(`plan of ${tenant}`).whenDurable();
    files.push(await page.files.putFile(page.remuda, "file", CHAT));
    pages.push(page);
  }
  const expectOnlyGlobex = async (): Promise<void> => {
    const { tab } = pages[1];
    const text = await storedText(tab);
    expect([...new Set(text.match(/(message|plan|unsent) of (acme|globex)/g))].sort()).toEqual([
      "message of globex",
      "plan of globex",
    ]);
    expect(await storedFiles(tab, files)).toEqual([files[1]]);
    expect(await pages[1].messages()).toEqual(["message of globex"]);
  };
  const deleteAcme = (more = {}) => site.admin.deleteStream({ ...site.owner, name: "acme", ...more });
  return { site, device, enter, acme: pages[0], expectOnlyGlobex, deleteAcme };
}

for (const isOpen of [true, false])
  test(`a deleted tenant leaves a device, and another tenant stays (open: ${isOpen})`, async (world) => {
    const { device, enter, acme, expectOnlyGlobex, deleteAcme } = await useTenants(world);
    const tabs = [acme, await enter("acme")];
    if (!isOpen) for (const { tab } of tabs) await tab.close();
    await deleteAcme();
    if (isOpen) {
      await world.sleep(CHECK_MS);
      for (const { remuda } of tabs) expect(remuda.status.halted?.code).toBe("client/stream-deleted");
    } else expect(await refusal(enter("acme"))).toMatch(/^client\/stream-deleted/);
    await expectOnlyGlobex();
    device.setOnline(false);
    expect(await refusal(enter("acme"))).toMatch(/^client\/stream-deleted/);
  });

test("a deleted tenant's unsent work is named, can be exported, and goes at the next start", async (world) => {
  const { device, enter, acme, expectOnlyGlobex, deleteAcme } = await useTenants(world);
  device.setOnline(false);
  await acme.remuda.append({ ...CHAT, payload: "unsent of acme" });
  await acme.open("notes").type("unsent of acme").whenStored();
  await (await acme.files.fileQueue(acme.remuda)).add("file", CHAT);
  await deleteAcme();
  device.setOnline(true);
  await world.sleep(CHECK_MS);
  const work = "unsent work (1 append, 1 document, 1 file)";
  expect(acme.failures.join()).toContain(`${work} is still stored`);
  await acme.tab.close();

  expect(await refusal(enter("acme"))).toContain(`${work} is still stored`);
  const stored = await enter("acme", { offline: true });
  const notes = stored.open("notes");
  await notes.whenLoaded;
  expect(notes.text).toBe("unsent of acme");
  await stored.tab.close();
  expect(await refusal(enter("acme"))).toContain(`${work} was deleted`);
  await expectOnlyGlobex();
});

test("a deletion that only the provider claims leaves the data on a device", async (world) => {
  const { enter, acme, deleteAcme } = await useTenants(world);
  await deleteAcme({ state: new MemoryState() });
  await world.sleep(CHECK_MS);
  expect(await refusal(enter("acme"))).toMatch(/^client\/stream-deleted/);
  expect(await storedText(acme.tab)).toMatch(/message of acme/);
});

test("a deleted tenant leaves a folder in Node", async (world) => {
  const team = await start(world, { encrypted: true });
  const storage = { path: join(world.folder, "bot") };
  const stored = async (options = {}) => {
    await using bot = await team.join("bot", { storage, ...options });
    const page = await team.load(bot, "plan");
    return [(await bot.usage()).subscriptions.length, page.text];
  };
  const bot = await team.join("bot", { storage });
  await put(bot, JSON.stringify(SECRET));
  await readAll(bot);
  await team.open(bot, "plan").type(SECRET).whenDurable();
  await world.sleep(2_000);
  await bot.close();
  expect(await stored({ offline: true })).toEqual([1, SECRET]);
  await team.server.imports.admin.deleteStream(team.owner);
  expect(await refusal(stored())).toMatch(/^client\/stream-deleted/);
  expect(await stored({ offline: true })).toEqual([0, ""]);
});
