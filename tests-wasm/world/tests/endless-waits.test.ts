/** A wait for a document, a file or a position that cannot come ends, and names the cause. */
import type { Remuda } from "remuda";
import type { FileQueue, FileReference } from "remuda/files";
import { collect } from "../support/demo-user.js";
import type { Tab } from "../support/device.js";
import { intercept } from "../support/interception.js";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

async function recover(team: Team): Promise<void> {
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
}

/** Writes two messages, and returns their positions. */
async function positions(remuda: Remuda, between = (): unknown => undefined): Promise<string[]> {
  await put(remuda, "1");
  between();
  await put(remuda, "2");
  const found: string[] = [];
  for await (const { position } of await remuda.messages("chat")) if (found.push(position) === 2) break;
  await remuda.close();
  return found;
}

test("every wait for a deleted document ends", async (world) => {
  const team = await startTeam(world);
  await team
    .open(await team.join("ada"))
    .type("text")
    .whenArchived();
  await team.admin.deleteDocument("page");
  const page = team.open(await team.join("ben"));
  for (const message of await Promise.all([page.whenSynced, page.whenProven(), page.whenArchived()].map(refusal)))
    expect(message).toMatch(/^client\/history-missing.*deleted/);
  page.acceptGap();
  await page.whenSynced;
});

test("a deleted document does not open as an empty one after a recovery", async (world) => {
  const team = await startTeam(world);
  await team
    .open(await team.join("ada"))
    .type("text")
    .whenArchived();
  await team.admin.deleteDocument("page");
  await recover(team);
  const page = team.open(await team.join("ben"));
  for (const message of await Promise.all([page.whenSynced, page.whenProven(), page.whenArchived()].map(refusal)))
    expect(message).toMatch(/^client\/history-missing.*deleted/);
  await world.sleep(60_000);
  expect([page.synced, page.error?.code]).toEqual([false, "client/history-missing"]);
  page.acceptGap();
  await page.whenSynced;
});

test("outside the grant, `whenProven` ends and `whenSynced` waits for `connect`", async (world) => {
  const team = await startTeam(world);
  team.rights.ada = { documents: ["other"] };
  const page = team.open(await team.join("ada"));
  const outcome = refusal(page.whenSynced);
  expect(await refusal(page.whenProven())).toMatch(/^provider\/lane-scope-denied/);
  await world.sleep(1_000);
  team.rights.ada = {};
  page.connect();
  expect(await outcome).toBe("accepted");
});

test("closing the client does not reject `whenSynced`, which may have no handler", async (world) => {
  const team = await startTeam(world);
  const ada = await team.join("ada");
  team.provider.kill();
  const outcome = refusal(team.open(ada).whenSynced);
  await world.sleep(1_000);
  await ada.close();
  await world.sleep(10_000);
  expect(await Promise.race([outcome, "pending"])).toBe("pending");
});

test("a read of a deleted file of the queue ends, also after a recovery", async (world) => {
  const team = await startTeam(world);
  const { deleteFile, fileQueue, getFile } = team.node.imports.files;
  const ada = await team.join("ada");
  await team.open(ada).type("text").whenDurable();
  const queue = await fileQueue(ada);
  const photo = await queue.add("photo", { lane: "chat" });
  const figure = await queue.add("figure", { lane: (await team.node.imports.yjs.lanesOf(ada, "page")).document });
  await queue.whenUploaded();
  const neverUploaded: FileReference = { ...photo, hash: "ab".repeat(32) };
  await deleteFile(ada, photo);
  await deleteFile(ada, neverUploaded);
  await team.admin.deleteDocument("page");
  const expectDeleted = async (reader: Remuda): Promise<void> => {
    for (const file of [photo, figure, neverUploaded])
      expect(await refusal(getFile(reader, file, { retryMs: Infinity }))).toMatch(/not-found.*the file was deleted/);
  };
  await expectDeleted(await team.join("ben"));
  await recover(team);
  await expectDeleted(await team.join("carol"));
});

for (const isRecovered of [false, true])
  test(`a read of a file that was discarded offline ends (recovered: ${isRecovered})`, async (world) => {
    const team = await startTeam(world);
    const device = team.device("ada");
    const openQueue = async ({ imports }: Tab): Promise<FileQueue> =>
      imports.files.fileQueue(await imports.remuda.connect("/access"));
    const tab = device.open();
    await openQueue(tab);
    device.setOnline(false);
    const offlineTab = await tab.reload();
    const queue = await openQueue(offlineTab);
    const photo = await queue.add("photo", { lane: "chat" });
    await queue.discard(photo);
    await offlineTab.close();
    if (isRecovered) await recover(team);

    const reading = refusal(team.node.imports.files.getFile(await team.join("ben"), photo, { retryMs: Infinity }));
    const requests = intercept(team);
    device.setOnline(true);
    await openQueue(device.open());
    expect(await reading).toMatch(/not-found.*the file was deleted/);
    await openQueue(device.open());
    await world.sleep(10_000);
    expect(requests.count(/files\/delete/)).toBe(1);
  });

test("a read of a standard stream through a later position of another lane throws", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const ada = await team.join("ada");
  await put(ada, "0", "quiet");
  const { value: first } = await (await ada.messages("quiet"))[Symbol.asyncIterator]().next();
  const [, through] = await positions(ada);
  const server = await team.admin.connect();
  for (const lane of ["quiet", "empty"])
    for (const after of [null, first.position])
      expect(await refusal(collect(await server.messages(lane, { after, through })))).toMatch(/another lane/);
});

test("a read through a record that is still on its way to an open subscription waits for it", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  let delayMs = 0;
  world.network.wrap(team.provider.url, (server) => ({
    socket(request, client, from) {
      const send = (frame: Uint8Array): void => void world.timer(delayMs).then(() => client.send(frame));
      return server.socket(request, from === team.server.link ? { ...client, send } : client, from);
    },
  }));
  const server = await team.admin.connect();
  const chat = await server.messages("chat");
  void collect(chat);
  await chat.subscription.caughtUp();
  delayMs = 3_000;
  const [, through] = await positions(await team.join("ada"));
  expect(await collect(await server.messages("chat", { through }))).toHaveLength(2);
});

for (const kind of ["fast", "standard"] as const) {
  test(`a read of a ${kind} stream through a position of another stream throws`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const [, through] = await positions(await team.join("ada"));
    const other = await team.server.imports.admin.createStream({ ...team.owner, name: "other", class: kind });
    const server = await other.connect();
    expect(await refusal(collect(await server.messages("chat", { through })))).toMatch(/another lane or stream/);
  });

  test(`a read of a ${kind} stream through an expired position ends with a gap`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: 3_600_000 } });
    const [first, through] = await positions(await team.join("ada"));
    await world.skip(3 * 3_600_000);
    await world.sleep(120_000);
    for (const after of [null, first]) {
      const skipped: string[] = [];
      const server = await team.admin.connect();
      const chat = await server.messages("chat", { after, through, onSkip: ({ reason }) => skipped.push(reason) });
      expect([await collect(chat), skipped]).toEqual([[], ["gap"]]);
    }
  });

  test(`a read of a ${kind} stream through a position that a restore has lost throws`, async (world) => {
    const team = await startTeam(world, { class: kind });
    let backup = team.provider.folder;
    const [first, through] = await positions(await team.join("ada"), () => (backup = backup.copy()));
    team.provider.restart(backup);
    await recover(team);
    const server = await team.admin.connect();
    expect(await collect(await server.messages("chat", { through: first }))).toMatchObject([{ data: 1 }]);
    for (const after of [null, first])
      expect(await refusal(collect(await server.messages("chat", { after, through })))).toMatch(/lost in a restore/);
  });
}
