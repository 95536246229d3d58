/** A tab stays open while a deploy removes the files that it has not loaded yet. */
import { errorsOf, fill } from "../support/author-and-reader.js";
import { follow, openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

async function start(world: World) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const [author, device] = [await team.join("author"), team.device("reader")];
  const [tab, loaded] = [device.open(), new Set<string>()];
  tab.realm.scope.refuseImport = (file: string) => void loaded.add(file);
  // A page imports its entry points before it connects.
  const { inspect, verify, yjs: _ } = tab.imports;
  /** The files that the tab has asked for since the deploy. */
  const missed: string[] = [];
  const miss = (file: string): Promise<never> => {
    missed.push(file);
    return Promise.reject(new TypeError(file));
  };
  const deploy = (): void => {
    const { scope } = tab.realm;
    const { fetch } = scope;
    scope.refuseImport = (file: string) => (loaded.has(file) ? null : miss(file));
    scope.fetch = (input: RequestInfo | URL, init?: RequestInit) =>
      String(input).startsWith(scope.packageUrl) ? miss(String(input)) : fetch(input, init);
  };
  const reader = await tab.imports.remuda.connect("/access");
  return { team, author, device, tab, deploy, missed, inspect, verify, reader };
}

test("a document is proven after its first long absence", async (world) => {
  const { team, author, device, tab, deploy, reader } = await start(world);
  const source = team.open(author);
  const page = openDocument(tab.imports, reader);
  await page.type("Before.").whenDurable();
  await world.sleep(5_000);
  deploy();
  device.setOnline(false);
  await source.type(" After.").whenDurable();
  await fill(author);
  device.setOnline(true);
  const errors = errorsOf(page);
  await world.sleep(20_000);
  expect([page.text, page.completeness, errors]).toEqual(["Before. After.", "proven", []]);
});

test("a subscription passes its first gap", async (world) => {
  const { author, device, deploy, reader } = await start(world);
  await put(author, "before");
  const { texts } = follow(reader, "chat", { from: "start", onGap: "accept" });
  await world.eventually(() => expect(texts).toEqual(["before"]));
  deploy();
  device.setOnline(false);
  await put(author, "expired");
  await world.skip(3 * 86_400_000);
  await put(author, "after");
  await world.sleep(120_000);
  device.setOnline(true);
  await world.eventually(() => expect(texts).toEqual(["before", "after"]));
});

test("the first calls of a page work offline", async (world) => {
  const { device, tab, deploy, missed, reader } = await start(world);
  deploy();
  device.setOnline(false);
  const chat = await reader.messages("chat");
  const ticket = await chat.append("offline");
  expect((await reader.access()).user).toBe("reader");
  const unread = tab.imports.remuda.fetchUnread("/unread", [{ tenant: "team", lane: "chat" }]);
  expect(await refusal(unread)).toMatch(/^client\/access-unreachable/);
  device.setOnline(true);
  await ticket.durable;
  await tab.imports.remuda.signOut();
  expect(missed).toEqual([]);
});

test("many documents, an export and an audit need no download", async (world) => {
  const { author, tab, deploy, missed, inspect, verify, reader } = await start(world);
  deploy();
  const pages = Array.from({ length: 10 }, (_, index) => openDocument(tab.imports, reader, `page ${index}`));
  await Promise.all(pages.map((page) => page.type("Text.").whenDurable()));
  await Promise.all(pages.map((page) => page.whenProven()));
  await put(author, "exported");
  const parts: Uint8Array[] = [];
  await inspect.exportEntries(reader, { lanes: ["chat"], write: (part) => void parts.push(part) });
  expect(parts).not.toEqual([]);
  expect(await verify.verifySignature(new Uint8Array(32), new Uint8Array(1), new Uint8Array(64))).toBe(false);
  expect(missed).toEqual([]);
});

test("a deleted file leaves the device", async (world) => {
  const { team, author, tab, deploy, missed, reader } = await start(world);
  const { putFile, deleteFile } = team.node.imports.files;
  const file = await putFile(author, new TextEncoder().encode("the statement"), { lane: "chat" });
  const read = () => refusal(tab.imports.files.getFileBlob(reader, file, { retryMs: 0 }));
  expect(await read()).toBe("accepted");
  deploy();
  await deleteFile(author, file);
  await world.sleep(70_000);
  expect([await read(), missed]).toEqual([expect.stringMatching(/^client\/file-/), []]);
});

test("a page connects again after its stream was recovered", async (world) => {
  const { team, tab, deploy, missed, reader } = await start(world);
  await put(reader, "before");
  deploy();
  await reader.close();
  await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
  team.admin = await team.server.imports.admin.createStream({ ...team.owner, encrypted: true, authors: true });
  const { texts } = follow(await tab.imports.remuda.connect("/access"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["before"]));
  expect(missed).toEqual([]);
});
