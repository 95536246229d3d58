/** With default options, a refusal names its true cause and a fix that works. */
import { MemoryState, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DEFAULTS = { encrypted: true, authors: true };
const RECORD_BYTES = 256 << 10;
/** The signature and the encryption. */
const OVERHEAD_BYTES = 100;

function nested(levels: number): object {
  let value = {};
  for (let level = 1; level < levels; level++) value = { value };
  return value;
}

for (const kind of ["fast", "standard"] as const)
  test(`a ${kind} record that only its signature and encryption push over the limit says so`, async (world) => {
    const team = await startTeam(world, { ...DEFAULTS, class: kind });
    const alice = await team.join("alice");
    for (const size of [RECORD_BYTES - 1, RECORD_BYTES, (1 << 20) - 1])
      expect(await refusal(put(alice, "x".repeat(size)))).toMatch(/with any signature/);
    await put(alice, "x".repeat(RECORD_BYTES - OVERHEAD_BYTES));
  });

test("a value that is nested too deeply is named as that", async (world) => {
  const team = await startTeam(world, DEFAULTS);
  const alice = await team.join("alice");
  const chat = await alice.messages("chat");
  expect(await refusal(chat.append(nested(100_000)))).toMatch(/^client\/invalid-argument.*nested too deeply/);
  const cycle: { self?: object } = {};
  cycle.self = cycle;
  expect(await refusal(chat.append(cycle))).toMatch(/must be a JSON value.*circular/);

  const room = team.node.imports.presence.presence(alice, { lane: "chat" });
  expect(() => room.set(nested(100_000))).toThrow(/nested too deeply/);

  const page = team.open(alice);
  await page.whenSynced;
  page.doc.getMap("settings").set("tree", nested(1_100));
  expect(await refusal(page.whenDurable())).toMatch(/^client\/document-too-large.*nested too deeply.*discardEdits/);
  await page.discardEdits();
  page.doc.getMap("settings").set("tree", nested(1_000));
  await page.whenDurable();

  const edit = (doc) => doc.getMap("settings").set("other", nested(1_100));
  const { editDocument } = team.server.imports.keeper;
  expect(await refusal(editDocument(team.admin, "page", edit))).toMatch(/nested too deeply/);
});

test("no call advises creating a deleted tenant again", async (world) => {
  const team = await startTeam(world, DEFAULTS);
  const { admin, keeper } = team.server.imports;
  const { name, ...rest } = team.owner;
  const shared = { ...rest, ...DEFAULTS };
  const stale = await admin.openStream({ ...shared, name });
  await team.admin.deleteStream();
  const other = { ...shared, state: new MemoryState() };
  const calls = {
    open: () => admin.openStream({ ...shared, name }),
    openElsewhere: () => admin.openStream({ ...other, name }),
    create: () => admin.createStream({ ...shared, name }),
    createElsewhere: () => admin.createStream({ ...other, name }),
    get: () => admin.streamSet(shared).get(name),
    read: () => stale.read(),
    addMember: () => stale.addMember("bob"),
    removeMember: () => stale.removeMember("bob", { force: true }),
    configure: () => stale.configure({ maxLanes: 100 }),
    revokeGrants: () => stale.revokeGrants(),
    deleteDocument: () => stale.deleteDocument("plan"),
    readDocument: () => keeper.readDocument(stale, "plan"),
    usage: () => stale.usage(),
    recover: () => admin.recoverStream({ ...shared, name, confirm: () => true }),
  };
  for (const [call, run] of Object.entries(calls)) {
    const message = `${call}: ${await refusal(Promise.resolve().then(run))}`;
    expect(message).toMatch(/Use another name.*deleted|deleted.*Use another name/);
    expect(message).not.toMatch(/or create it/);
  }
});

test("a call for documents refuses a lane of messages, and erases nothing", async (world) => {
  const team = await startTeam(world, DEFAULTS);
  const alice = await team.join("alice");
  const { lane: unnamed } = await alice.createLane({ laneNonce: "7".repeat(64) });
  const named = await alice.lane("chat");
  for (const lane of ["chat", unnamed]) await put(alice, '"hello"', lane);
  const page = team.open(alice, "plan").type("the plan");
  await page.whenDurable();
  await world.sleep(5_000);

  const { restoreDocument } = team.server.imports.keeper;
  for (const document of ["chat", { lane: named }, { lane: named.slice(0, 8) }, { lane: unnamed }]) {
    const refused = /^admin\/no-document.*lane of messages.*`erase`/;
    expect(await refusal(team.admin.deleteDocument(document))).toMatch(refused);
    expect(await refusal(restoreDocument(team.admin, document))).toMatch(refused);
  }
  const bob = await team.join("bob");
  for (const lane of ["chat", unnamed])
    for await (const { data } of await bob.messages(lane)) {
      expect(data).toBe("hello");
      break;
    }

  // A member cannot protect a document by appending a message to it.
  const { document: lane } = await team.node.imports.yjs.lanesOf(alice, "plan");
  await put(alice, '"hello"', lane);
  await world.sleep(5_000);
  for (let round = 0; round < 2; round++) expect((await team.admin.deleteDocument({ lane })).lanes).toEqual([lane]);
});

for (const [role, sizes, limit] of [
  ["editor", [300_000, 2_000_000], "a record's limit"],
  ["viewer", [3_000], "a viewer's limit.*2048 bytes"],
] as const)
  test(`the awareness state of a member with the role ${role} is reported once above its limit`, async (world) => {
    const team = await startTeam(world, DEFAULTS);
    team.rights.alice = { role };
    const [alice, bob] = [team.open(await team.join("alice")), team.open(await team.join("bob"))];
    const errors: string[] = [];
    alice.on("connection-error", ({ message }) => errors.push(message));
    await bob.type("text").whenDurable();
    const shows = (name: string) =>
      world.eventually(() => expect(bob.awareness.getStates().get(alice.doc.clientID)?.name).toBe(name));
    for (const size of sizes) {
      alice.awareness.setLocalState({ name: "large", picture: "x".repeat(size) });
      await world.sleep(40_000);
      expect(errors.splice(0)).toEqual([expect.stringMatching(`awareness state exceeds ${limit}`)]);
      alice.awareness.setLocalState({ name: `small ${size}` });
      await shows(`small ${size}`);
    }
    expect(errors).toEqual([]);
  });

for (const [decision, reason] of [
  [null, "signed-out"],
  ["forbidden", "forbidden"],
] as const)
  test(`\`client/access-denied\` has the reason ${reason}, at a start and in an open page`, async (world) => {
    const team = await startTeam(world, { encrypted: true, authors: true });
    const open = await team.device("ada").open().imports.remuda.connect("/access");
    const reasons = new Set();
    open.addEventListener("failure", ({ detail: { failure } }) => {
      if (failure.code === "client/access-denied") reasons.add(failure.reason);
    });
    team.decisions.ada = decision;
    const start = team.device("ada").open().imports.remuda.connect("/access");
    await expect(start).rejects.toMatchObject({ code: "client/access-denied", reason });
    await team.admin.revokeGrants();
    await world.eventually(() => expect([...reasons]).toEqual([reason]));
    if (!decision) return;
    await world.eventually(() => expect(open.status.halted).toMatchObject({ reason }));
    const read = async () => (await open.messages("chat"))[Symbol.asyncIterator]().next();
    await expect(read()).rejects.toMatchObject({ code: "client/access-denied", reason });
  });
