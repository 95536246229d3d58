/** Nothing of an encrypted stream is stored in clear, and a moved document has only its present text. */
import { startOwned } from "../support/owner.js";
import { storedText } from "../support/stored-text.js";
import { follow, openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const KIND = { encrypted: true, authors: true };
const CLEAR = "remuda/edits/";
const hexOf = (text: string) => Buffer.from(text).toString("hex");

/** Only the microtasks of the keystroke run before the page unloads. */
async function typeAndClose(page, words: string): Promise<void> {
  await Promise.resolve(void page.type(words));
  await page.tab.close();
}

async function startDevice(world) {
  const team = await startTeam(world, KIND);
  // The endpoint has never seen the cookie of a first page, so the next one asks whose text that is.
  const device = Object.assign(team.device("alice"), { confirm: () => true });
  const open = (tab = device.open(), room = "page") =>
    Object.assign(openDocument(tab.imports, tab.imports.remuda.connect("/access"), room), { tab });
  return {
    team,
    device,
    open,
    stored: async () => JSON.stringify(device.localStorage) + (await storedText(device.open())),
    async savedText(tab = device.open(), room = "page") {
      team.delay = null;
      const page = open(tab, room);
      await page.whenSynced;
      await page.whenDurable();
      await world.sleep(1_000);
      return page.text;
    },
  };
}

for (const moment of ["connects", "is connected"])
  test(`the last keystrokes of a page that ${moment} are encrypted, and not lost`, async (world) => {
    const { team, device, open, stored, savedText } = await startDevice(world);
    if (moment === "connects") team.delay = new Promise(() => null);
    const page = open();
    await world.sleep(2_000);
    page.type("first ");
    await world.sleep(1_000);
    await typeAndClose(page, "diagnosis");
    expect(Object.keys(device.localStorage)).toHaveLength(1);
    expect(await stored()).not.toMatch(/first|diagnosis/);
    expect(await savedText()).toBe("first diagnosis");
    expect(Object.keys(device.localStorage)).toEqual([]);
  });

test("a page that reloads before its database has answered finds the key in its tab", async (world) => {
  const { device, open, stored, savedText } = await startDevice(world);
  const page = open();
  const { sessionStorage } = page.tab.realm.scope;
  await typeAndClose(page, "diagnosis");
  expect(JSON.stringify(sessionStorage)).toContain("remuda/edits-key/");
  expect((await stored()) + JSON.stringify(sessionStorage)).not.toContain("diagnosis");
  const next = device.open();
  next.realm.scope.sessionStorage = sessionStorage;
  expect(await savedText(next)).toBe("diagnosis");
  expect(JSON.stringify([device.localStorage, sessionStorage])).not.toContain("edits");
});

test("early text that 0.7.0 stored in clear is encrypted by any document, and sent by its own", async (world) => {
  const { team, device, open, stored, savedText } = await startDevice(world);
  const { Y } = team.server.imports;
  const doc = new Y.Doc();
  doc.getText().insert(0, "diagnosis");
  const { location } = device.open().realm.scope;
  const key = `${CLEAR}?${JSON.stringify([location.pathname, "page"])}${crypto.randomUUID()}@1`;
  device.localStorage.setItem(key, String.fromCharCode(...Y.encodeStateAsUpdate(doc)));
  const other = open(device.open(), "other");
  await other.whenSynced;
  expect(await stored()).not.toContain("diagnosis");
  expect(await other.tab.imports.remuda.countUnsent()).toMatchObject({ documents: 1 });
  expect(await savedText()).toBe("diagnosis");
  expect(Object.keys(device.localStorage)).toEqual([]);
});

test("a sign-out deletes the encrypted keystrokes", async (world) => {
  const { device, open } = await startDevice(world);
  const page = open();
  await page.whenSynced;
  await typeAndClose(page, "diagnosis");
  expect(Object.keys(device.localStorage)).toHaveLength(1);
  await device.open().imports.remuda.signOut();
  expect(JSON.stringify(device.localStorage)).not.toContain("edits");
});

test("the text of `reject` is encrypted, and outlasts a new key and a recovery", async (world) => {
  const [JOBS, TEXT, HASH] = [{ lane: "jobs", group: "workers" }, "no such patient: Zoë Diagnosis!", "ab".repeat(32)];
  const team = await startTeam(world, { ...KIND, class: "standard" });
  const verbs = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "LANE_ADMIN", "GROUP_ADMIN", "REDRIVE"];
  team.rights.worker = { verbs };
  const worker = await team.join("worker");
  await worker.createGroup(JOBS);
  for (const job of ["a", "b", "c", "d"]) await put(worker, job, "jobs");
  const [reasons, end] = [[TEXT, TEXT, HASH, undefined], new AbortController()];
  // The handler returns before its rejection has left, and that still comes before the acknowledgement.
  const handler = (delivery) => void delivery.reject(reasons.shift());
  const consuming = worker.consume({ ...JOBS, signal: end.signal, onError: () => undefined }, handler);
  await world.eventually(async () => expect((await worker.readGroup(JOBS)).dead).toBe(4));
  end.abort();
  await Promise.allSettled([consuming]);
  await worker.close();

  async function check() {
    const tab = team.device("worker").open();
    const letters = [];
    for await (const letter of (await tab.imports.remuda.connect("/access")).deadLetters(JOBS))
      if (letters.push(letter) === 4) break;
    expect(letters.map(({ reasonText }) => reasonText)).toEqual([TEXT, TEXT, null, null]);
    const fields = letters.map(({ record }) => record.reason);
    expect([new Set(fields).size, fields[2]]).toEqual([4, HASH]);
    expect(fields.join()).not.toContain(hexOf("patient"));
    expect(await storedText(tab)).not.toContain("patient");
  }
  await check();
  await team.join("leaver");
  await team.admin.removeMember("leaver");
  await check();
  team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  await check();
});

for (const hasSnapshot of [false, true])
  test(`a move leaves out text that was deleted ${hasSnapshot ? "after" : "without"} a snapshot`, async (world) => {
    const team = await startOwned(world, KIND);
    const { admin, Y } = team.server.imports;
    const target = await admin.createStream({ ...team.owner, ...KIND, name: "public" });
    const page = (await team.load(await team.join("alice"))).type("one salary two");
    const text = page.doc.getText();
    await (hasSnapshot ? page.whenArchived() : page.whenDurable());
    const long = "x".repeat(150_000);
    await page.type(` bonus ${long}`).whenDurable();
    text.delete(15, 6);
    text.delete(4, 7);
    await page.whenDurable();

    const own = new Y.Doc();
    new Y.UndoManager(own.getText("notes"));
    own.getText("notes").insert(0, "kept undone");
    own.getText("notes").delete(4, 7);
    const [from, to] = [await team.admin.connect(), await target.connect()];
    const redirect = async () => {
      await page.type("late!").whenDurable();
      text.delete(text.length - 5, 4);
      await page.whenDurable();
    };
    const move = { from, to, document: "plan", include: Y.encodeStateAsUpdate(own) };
    await admin.moveDocument({ ...move, redirect });
    await admin.moveDocument(move);

    team.admin = target;
    const copy = await team.load(await team.join("carol"));
    await copy.whenSynced;
    expect([copy.text, copy.doc.getText("notes").toJSON(), copy.error]).toEqual([`one two ${long}!`, "kept", null]);
    const { texts } = follow(to, "end", { lanes: "all", from: "start" });
    await put(to, "end", "end");
    await world.eventually(() => expect(texts).toContain("end"));
    expect(texts.join()).not.toMatch(/salary|bonus|undone|late/);
    expect(texts.join().length).toBeLessThan(2.1 * long.length);
    const last = Y.createRelativePositionFromTypeIndex(copy.doc.getText(), long.length).item;
    expect(copy.authorOf(last)).toMatchObject({ user: "alice" });
  });
