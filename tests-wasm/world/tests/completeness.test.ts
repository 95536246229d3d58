/** Documents and copies against a provider that withholds or has two histories, and writers with false snapshots. */
import type { Remuda } from "remuda";
import { secretKeyOf } from "../generator/liar.js";
import { open } from "../lies/answers.js";
import { errorsOf, fill } from "../support/author-and-reader.js";
import { publishSnapshot } from "../support/false-snapshot.js";
import type { Provider } from "../support/provider.js";
import { follow, openDocument, type Page, put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const KIND = { encrypted: true, authors: true };
const NO_SNAPSHOTS = { snapshots: { get: async () => null, put: async () => {} } };

type Answer = (request: Request, forward: () => Promise<Response>) => Promise<Response>;

/** Answers the requests of a route of the store in the provider's place. Returns the function that ends this. */
function answer({ node, provider }: Team, route: RegExp, handle: Answer): () => void {
  return node.link.network.wrap(provider.url, (server) => ({
    fetch(request, from) {
      const forward = () => server.fetch(request, from);
      return route.test(request.url) ? handle(request, forward) : forward();
    },
  }));
}

function changeHeads(team: Team, change: (heads) => unknown): () => void {
  const ends = [
    answer(team, /\/open$/, async () => new Response(null, { status: 404 })),
    answer(team, /\/heads$/, async (_, forward) => {
      const heads = await (await forward()).json();
      change(heads);
      return Response.json(heads);
    }),
  ];
  return () => {
    for (const end of ends) end();
  };
}

/** Writes a key and leaves without a snapshot. */
async function write(team: Team, user: string, key: string, options = {}): Promise<void> {
  const page = team.open(await team.join(user), "page", { presence: false, ...options });
  await page.whenSynced;
  page.doc.getMap("keys").set(key, true);
  await page.whenDurable();
  await page.remuda.close();
}

async function read(team: Team, user: string): Promise<Page> {
  const page = team.open(await team.join(user), "page", { presence: false });
  await page.whenSynced;
  return page;
}

const keysOf = ({ doc }: Page): string[] => [...doc.getMap("keys").keys()].sort();
const authorsOf = (page: Page) =>
  keysOf(page).map((key) => page.authorOf(page.doc.getMap("keys")._map.get(key).id)?.user);
const laneOf = async (team: Team, remuda: Remuda) => (await team.node.imports.yjs.lanesOf(remuda, "page")).document;

/** Lets `diverge` write to a copy of the provider, and returns that copy. It has one more epoch than the original. */
async function secondHistory(team: Team, diverge: () => Promise<unknown>): Promise<Provider> {
  await team.provider.stop();
  const backup = team.provider.folder.copy();
  team.provider.start();
  await diverge();
  await team.provider.stop();
  team.provider.start();
  const erin = await team.join("erin");
  await put(erin, "later");
  await erin.close();
  await team.provider.stop();
  const second = team.provider.fork();
  team.provider.restart(backup);
  return second;
}

async function expireRecords(world: World, { admin }: Team): Promise<void> {
  await admin.configure({ retentionMs: 1_000 });
  await world.eventually(async () => expect(Number((await admin.usage()).recordBytes)).toBe(0));
  await admin.configure({ retentionMs: 3_600_000 });
}

for (const route of [/\/snapshots\//, /\/(open|history)$/]) {
  test(`a document is not proven while ${route} fails`, async (world) => {
    const team = await startTeam(world);
    const alice = await read(team, "alice");
    await alice.type("in the snapshot").whenArchived();
    await alice.remuda.close();
    await write(team, "dave", "later");
    await fill(await team.join("erin"));
    const end = answer(team, route, async () => new Response(null, { status: 503 }));
    const bob = team.open(await team.join("bob"), "page", { presence: false });
    const seen = new Set([bob.completeness]);
    bob.on("durable", () => seen.add(bob.completeness));
    await world.eventually(() => expect(bob.historyError).not.toBeNull());
    expect([...seen.add(bob.completeness)]).toEqual(["indexed"]);
    end();
    expect([await bob.whenProven(), keysOf(bob)]).toEqual(["proven", ["later"]]);
  });
}

test("an index that denies every checkpoint proves nothing, and an empty stream can be proven", async (world) => {
  const team = await startTeam(world);
  const first = await read(team, "alice");
  expect([first.completeness, await first.whenProven()]).toEqual(["indexed", "proven"]);
  await first.remuda.close();
  await write(team, "alice", "hidden");
  changeHeads(team, (heads) => {
    heads.checkpoint = null;
    for (const head of heads.lanes) head.last = head.snapshot = "";
  });
  const bob = await read(team, "bob");
  expect([bob.completeness, await bob.whenProven(), keysOf(bob)]).toEqual(["indexed", "proven", ["hidden"]]);
});

/** The codes of a client's stored evidence, each with the codes that an audit of it finds. */
async function auditEvidence(team: Team, remuda: Remuda): Promise<string[][]> {
  const trust = { providerKey: (await team.admin.read()).stream.providerSigningKey };
  const audit = async ({ code, evidence }): Promise<string[]> => {
    const report = await team.node.imports.verify.audit(Uint8Array.from(evidence), { trust });
    return [code, ...[...report.findings, ...report.evidence].map((it) => it.code)];
  };
  return Promise.all((await remuda.evidence()).map(audit));
}

for (const [route, text, code] of [
  ["history", "altered", /^verify\//],
  ["get", "archived", /^verify\/snapshot/],
] as const)
  test(`a document keeps the evidence of a false answer to ${route}`, async (world) => {
    const team = await startTeam(world);
    const alice = await read(team, "alice");
    await alice.type("archived").whenArchived();
    await alice.remuda.close();
    await write(team, "dave", "altered");
    await fill(await team.join("erin"));
    changeHeads(team, () => {});
    answer(team, new RegExp(`/${route}$`), async (_, forward) => {
      const body = Buffer.from(await (await forward()).arrayBuffer());
      // A snapshot may be compressed, so its content is found by its distance from the manifest.
      const at = route === "get" ? body.length - 330 : body.indexOf(text);
      if (at >= 0) body[at] ^= 1;
      return new Response(body);
    });
    const bob = await team.join("bob");
    errorsOf(team.open(bob, "page", { presence: false }));
    await world.eventually(async () => expect(await bob.evidence()).not.toEqual([]));
    const [[kept, found]] = await auditEvidence(team, bob);
    expect([kept, found]).toEqual([expect.stringMatching(code), kept]);
  });

test("a page with a false subscription id is refused without evidence, because nobody signs that id", async (world) => {
  const team = await startTeam(world);
  const alice = await team.join("alice");
  for (const text of ["first", "second", "third"]) await put(alice, JSON.stringify(text));
  const bob = await team.join("bob");
  const chat = await bob.messages("chat", { from: { last: 1 } });
  await chat[Symbol.asyncIterator]().next();
  answer(team, /\/range\b/, async (_, forward) => {
    const { slots, encode } = open("range", Buffer.from(await (await forward()).arrayBuffer()));
    for (const { path, value } of slots) if (path === "RecordDelivery.subscription_id") value[0] ^= 1;
    return new Response(encode(new Uint8Array()));
  });
  const { code, evidence } = await chat.loadEarlier(2).catch((error) => error);
  expect([code, evidence, await bob.evidence()]).toEqual(["protocol/unknown-subscription", undefined, []]);
});

const CONVICTION = expect.stringMatching(/^evidence\//);

for (const restarts of [0, 1, 2])
  for (const hasGrown of [false, true])
    test(`a document convicts a provider that loses ${restarts} restarts and a new edit${hasGrown ? ", and grows" : ""}`, async (world) => {
      const team = await startTeam(world);
      const alice = await read(team, "alice");
      await alice.type("kept").whenDurable();
      const backup = team.provider.folder.copy();
      for (let count = 0; count < restarts; count++) team.provider.restart();
      for (const words of ["lost", "too"]) await alice.type(words).whenDurable();
      alice.disconnect();
      team.provider.restart(backup);
      if (hasGrown) await fill(await team.join("erin"));
      const errors = errorsOf(alice);
      alice.connect();
      await world.eventually(() => expect(errors).toContain("client/stream-rolled-back"));
      const kept = (await auditEvidence(team, alice.remuda)).filter(([code]) => code === "client/stream-rolled-back");
      expect(kept.map(([, found]) => found)).toEqual([CONVICTION]);
    });

/** Opens the document in a browser until it is synced, ends the lies, and returns it after a reload. */
async function syncAndReload(world: World, team: Team, endLies: (() => void)[], options = {}) {
  const openIn = ({ imports }) =>
    openDocument(imports, imports.remuda.connect(team.url), "page", { presence: false, ...options });
  const endRefusal = answer(team, /\/range/, async () => new Response(null, { status: 503 }));
  const tab = team.device("bob").open();
  await openIn(tab).whenSynced;
  await world.sleep(100);
  const reloaded = await tab.reload();
  for (const end of [endRefusal, ...endLies]) end();
  const evidence = async () => auditEvidence(team, await (await reloaded.reload()).imports.remuda.connect(team.url));
  return { page: openIn(reloaded), evidence };
}

for (const isSigned of [true, false])
  test(`an index that leaves out an edit is ${isSigned ? "convicted by its" : "not accused without a"} false claim`, async (world) => {
    const team = await startTeam(world);
    const key = secretKeyOf(team.provider, (await team.admin.read()).stream.providerSigningKey);
    await write(team, "dave", "hidden", NO_SNAPSHOTS);
    await fill(await team.join("erin"));
    const end = changeHeads(team, (heads) => {
      for (const head of heads.lanes) head.last = "";
      if (!isSigned || heads.lanes.length === 0) return;
      const claim = open("claim", Buffer.from(heads.claim, "hex"));
      claim.slots.findLast(({ path }) => path.endsWith("next_sequence")).falsify("empty", []);
      heads.claim = claim.encode(key).toString("hex");
    });
    // Without the lie, the index would supply the edit before the proof does.
    const { page, evidence } = await syncAndReload(world, team, [], NO_SNAPSHOTS);
    const errors = errorsOf(page);
    expect([await page.whenProven(), keysOf(page)]).toEqual(["proven", ["hidden"]]);
    await world.eventually(() => expect(errors).toContain("client/index-incomplete"));
    end();
    expect(await evidence()).toEqual(isSigned ? [["client/index-incomplete", "evidence/false-claim"]] : []);
  });

test("a document convicts the index of a second history after a reload", async (world) => {
  const team = await startTeam(world);
  await write(team, "alice", "shared", NO_SNAPSHOTS);
  const second = await secondHistory(team, () => write(team, "dave", "foreign", NO_SNAPSHOTS));
  await write(team, "dave", "own", NO_SNAPSHOTS);
  await fill(await team.join("erin"));
  const lies = [changeHeads(team, () => {}), answer(team, /\/history$/, (request) => second.fetch(request))];
  const { page, evidence } = await syncAndReload(world, team, lies, NO_SNAPSHOTS);
  const errors = errorsOf(page);
  await Promise.allSettled([page.whenProven()]);
  await world.eventually(() => expect(errors).toContain("client/stream-rolled-back"));
  expect((await evidence()).map((codes) => codes.slice(0, 2))).toEqual([["client/stream-rolled-back", CONVICTION]]);
});

test("a replay of a second history proves nothing, and does not spoil the next proof", async (world) => {
  const team = await startTeam(world, KIND);
  const alice = await read(team, "alice");
  await alice.type("price").whenArchived();
  await alice.remuda.close();
  const second = await secondHistory(team, async () => {});
  await write(team, "dave", "objection");
  await fill(await team.join("erin"));
  changeHeads(team, ({ lanes }) => lanes.map((head) => (head.last = head.snapshot)));
  const end = answer(team, /\/range/, (request) => second.fetch(request));
  const bob = await read(team, "bob");
  expect(await refusal(bob.whenProven())).toMatch(/^verify\/checkpoint-predecessor/);
  expect(bob.completeness).toBe("indexed");
  expect((await auditEvidence(team, bob.remuda)).flat()).toContainEqual(CONVICTION);
  end();
  expect([await bob.whenProven(), keysOf(bob)]).toEqual(["proven", ["objection"]]);
});

test("a document with an edit of a second history is proven only once its stream has that edit", async (world) => {
  const team = await startTeam(world);
  await write(team, "alice", "shared", NO_SNAPSHOTS);
  const second = await secondHistory(team, () => write(team, "dave", "foreign", NO_SNAPSHOTS));
  await write(team, "dave", "own", NO_SNAPSHOTS);
  await fill(await team.join("erin"));
  const ends = [changeHeads(team, () => {}), answer(team, /\/history$/, (request) => second.fetch(request))];
  const bob = team.open(await team.join("bob"), "page", { presence: false, ...NO_SNAPSHOTS });
  await bob.whenSynced;
  for (const end of ends) end();
  expect(await refusal(bob.whenProven())).toMatch(/^client\/stream-rolled-back/);
  expect((await auditEvidence(team, bob.remuda))[0].slice(0, 2)).toEqual(["client/stream-rolled-back", CONVICTION]);
  expect(await bob.whenProven()).toBe("proven");
  const carol = await read(team, "carol");
  expect([keysOf(bob), keysOf(carol)]).toEqual(Array(2).fill(["foreign", "own", "shared"]));
});

test("a mark that names no checkpoint of the stream does not prevent a proof", async (world) => {
  const team = await startTeam(world);
  await write(team, "alice", "kept");
  const mallory = await team.join("mallory");
  await put(mallory, "later");
  await publishSnapshot(mallory, await laneOf(team, mallory), `${"0".repeat(32)}${"ab".repeat(32)}`);
  const bob = await read(team, "bob");
  expect([await bob.whenProven(), keysOf(bob)]).toEqual(["proven", ["kept"]]);
});

async function migrate(team: Team, config = {}) {
  const { createStream, migrateStream } = team.server.imports.admin;
  const to = await createStream({ ...team.owner, ...KIND, name: "next", config });
  return migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
}

test("a migration copies every record in order and with its author, whatever its lane looks like", async (world) => {
  const team = await startTeam(world, KIND);
  const [alice, mallory] = [await team.join("alice"), await team.join("mallory")];
  const { lane: unnamed } = await alice.createLane();
  // The first byte 2 starts a cursor of a document.
  const send = async (lane: string, byte: number) =>
    (await alice.append({ lane, payload: Uint8Array.of(2, byte) })).durable;
  for (const [byte, lane] of ["chat", unnamed, "chat"].entries()) await send(lane, byte);
  await publishSnapshot(mallory, await mallory.lane("chat"));
  for (const [byte, lane] of [unnamed, "chat"].entries()) await send(lane, 3 + byte);
  expect(await migrate(team)).toMatchObject({ records: 5, proven: 5, hasGap: false, completeness: "proven" });
  const found = [];
  for await (const item of (await team.join("bob")).subscribe({ lanes: "all", from: "start" }))
    if (item.record === "application" && found.push([item.payload[1], item.author]) === 5) break;
  expect(found).toEqual([0, 1, 2, 3, 4].map((byte) => [byte, "alice"]));
});

for (const isExpired of [false, true])
  test(`a migration splits ${isExpired ? "archived" : "retained"} edits for a target with smaller records`, async (world) => {
    const team = await startTeam(world, KIND);
    await write(team, "alice", "small");
    const [whole, parted] = ["w".repeat(20_000), "p".repeat(61_000)];
    await write(team, "dave", whole);
    await write(team, "erin", parted);
    if (isExpired) await expireRecords(world, team);
    await migrate(team, { maxMessageBytes: 8_192 });
    const bob = await read(team, "bob");
    expect(keysOf(bob).map((key) => key.length)).toEqual([61_000, 5, 20_000]);
    expect(authorsOf(bob)).toEqual(["erin", "alice", "dave"]);
  });

/** Returns the call that moves the document to a new stream, and the owner's client of the old one. */
async function prepareMove(team: Team, name = "next") {
  const { createStream, moveDocument } = team.server.imports.admin;
  const next = await createStream({ ...team.owner, ...KIND, name });
  const [from, to] = [await team.admin.connect(), await next.connect()];
  const move = (redirect: () => unknown = () => (team.admin = next)) =>
    moveDocument({ from, to, document: "page", redirect });
  return { from, next, move };
}

const COPIES = { migration: migrate, move: async (team: Team) => (await prepareMove(team)).move() };

for (const [name, copy] of Object.entries(COPIES)) {
  for (const isExpired of [false, true]) {
    test(`a ${name} keeps the ${isExpired ? "archived" : "retained"} edits that a snapshot lacks`, async (world) => {
      const team = await startTeam(world, KIND);
      await write(team, "alice", "first");
      const mallory = await team.join("mallory");
      await put(mallory, "later");
      await publishSnapshot(mallory, await laneOf(team, mallory));
      await write(team, "dave", "second");
      if (isExpired) await expireRecords(world, team);
      await copy(team);
      const bob = await read(team, "bob");
      expect([keysOf(bob), authorsOf(bob)]).toEqual([
        ["first", "second"],
        ["alice", "dave"],
      ]);
      expect(await bob.whenProven()).toBe(isExpired ? "expired" : "proven");
    });
  }

  test(`a ${name} refuses a snapshot of a second history, and leaves the original open`, async (world) => {
    const team = await startTeam(world, KIND);
    await write(team, "alice", "first");
    let file: Uint8Array;
    await secondHistory(team, async () => {
      const dave = await read(team, "dave");
      await dave.type("foreign").whenArchived();
      file = await dave.remuda.worker.call("getSnapshot", [await laneOf(team, dave.remuda)]);
      await dave.remuda.close();
    });
    await write(team, "dave", "second");
    const end = answer(team, new RegExp(`${team.admin.streamId}/.*/get`), async () => new Response(file));
    const { code, evidence } = await copy(team).catch((error) => error);
    const report = await team.node.imports.verify.audit(Uint8Array.from(evidence));
    expect([code, report.evidence[0].code]).toEqual(["admin/copy-incomplete", CONVICTION]);
    end();
    await team.server.imports.admin.cancelMigration(team.admin);
    await write(team, "dave", "still open");
  });
}

/** The document's records as text, once they have `last`. */
async function recordsThrough(world: World, team: Team, { remuda }: Page, last: string): Promise<string> {
  const { texts } = follow(remuda, await laneOf(team, remuda), { from: "start" });
  await world.eventually(() => expect(texts.join()).toContain(last));
  return texts.join();
}

for (const [size, secret] of [
  ["small", "salary"],
  ["large", "salary".repeat(20_000)],
]) {
  test(`a move leaves out a ${size} text that an unproven snapshot has deleted, and keeps the edit that it lacks`, async (world) => {
    const team = await startTeam(world, KIND);
    const alice = team.open(await team.join("alice"), "page", { presence: false, ...NO_SNAPSHOTS });
    await alice.type(`kept ${secret}`).whenDurable();
    alice.doc.getText().delete(4, alice.text.length - 4);
    await alice.whenDurable();
    const content = team.node.imports.Y.encodeStateAsUpdate(alice.doc);
    await alice.remuda.close();
    await write(team, "dave", "left out by the index", NO_SNAPSHOTS);
    const deceived = await team.join("erin");
    await put(deceived, "later");
    await publishSnapshot(deceived, await laneOf(team, deceived), "", content);

    await COPIES.move(team);
    const bob = await read(team, "bob");
    expect([await bob.whenProven(), bob.text]).toEqual(["proven", "kept"]);
    expect([keysOf(bob), authorsOf(bob)]).toEqual([["left out by the index"], ["dave"]]);
    expect(await recordsThrough(world, team, bob, "left out by the index")).not.toContain("salary");
  });
}

const REWRITES = {
  migration: migrate,
  recovery: (team: Team) => team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true }),
};

for (const [name, rewrite] of Object.entries(REWRITES)) {
  test(`a move after a ${name} leaves out the text that the copied snapshot has deleted`, async (world) => {
    const team = await startTeam(world, KIND);
    const alice = await read(team, "alice");
    await alice.type("kept salary").whenDurable();
    alice.doc.getText().delete(4, 7);
    await alice.whenArchived();
    await alice.remuda.close();
    await write(team, "dave", "after the snapshot", NO_SNAPSHOTS);
    await rewrite(team);

    await (await prepareMove(team, "third")).move();
    const bob = await read(team, "bob");
    expect([await bob.whenProven(), bob.text, authorsOf(bob)]).toEqual(["proven", "kept", ["dave"]]);
    expect(bob.authorOf(bob.doc.getText()._start.id)?.user).toBe("alice");
    expect(await recordsThrough(world, team, bob, "after the snapshot")).not.toContain("salary");
  });
}

test("a move refuses a replay of a second history, and leaves the original open", async (world) => {
  const team = await startTeam(world, KIND);
  await write(team, "alice", "first");
  const second = await secondHistory(team, async () => {});
  await write(team, "dave", "second");
  // A query ends with its start, an empty `until` and `max_bytes`. The start 1 is `First`.
  answer(team, new RegExp(`${team.admin.streamId}/range`), async (request, forward) =>
    new Uint8Array(await request.clone().arrayBuffer()).at(-6) === 1 ? second.fetch(request) : forward(),
  );
  expect(await refusal(COPIES.move(team))).toMatch(/^admin\/copy-incomplete/);
  await write(team, "dave", "still open");
});

test("a repeated move ends at a signed place, although the index shows an old head", async (world) => {
  const team = await startTeam(world, KIND);
  await write(team, "alice", "first");
  const { from, next, move } = await prepareMove(team);
  const lane = await laneOf(team, from);
  await world.eventually(() => expect(from.status.connection).toBe("open"));
  const { checkpoint, lanes } = await from.worker.call("heads", [{ lanes: [lane] }]);
  await write(team, "dave", "second");
  await from.closeLane(lane);
  changeHeads(team, (heads) => {
    if (heads.lanes[0]?.lane === lane)
      Object.assign(heads, { checkpoint: Buffer.from(checkpoint.receipt).toString("hex"), lanes });
  });
  await move();
  expect([team.admin, keysOf(await read(team, "bob"))]).toEqual([next, ["first", "second"]]);
});

test("a mover with a grant for one document ends at a signed place, although the index shows an old head", async (world) => {
  const team = await startTeam(world, KIND);
  await write(team, "alice", "first");
  team.rights.mover = { role: "admin", documents: ["page"] };
  const from = await team.join("mover");
  const lane = await laneOf(team, from);
  await world.eventually(() => expect(from.status.connection).toBe("open"));
  const { checkpoint, lanes } = await from.worker.call("heads", [{ lanes: [lane] }]);
  await write(team, "dave", "second");
  const next = await team.server.imports.admin.createStream({ ...team.owner, ...KIND, name: "next" });
  const endLie = changeHeads(team, (heads) => {
    if (heads.lanes[0]?.lane === lane)
      Object.assign(heads, { checkpoint: Buffer.from(checkpoint.receipt).toString("hex"), lanes });
  });
  let atRedirect: string[];
  async function redirect(): Promise<void> {
    endLie();
    team.admin = next;
    atRedirect = keysOf(await read(team, "bob"));
  }
  await team.node.imports.admin.moveDocument({ from, to: await next.connect(), document: "page", redirect });
  expect([atRedirect, await (await read(team, "carol")).whenProven()]).toEqual([["first", "second"], "proven"]);
});

test("a move into an existing document keeps the authors of both, and its mark", async (world) => {
  const team = await startTeam(world, KIND);
  await write(team, "alice", "moved");
  await expireRecords(world, team);
  const { next, move } = await prepareMove(team);
  team.admin = next;
  await (await team.join("erin")).createLane();
  await write(team, "dave", "present");
  await move();
  const bob = await read(team, "bob");
  const errors = errorsOf(bob);
  expect([authorsOf(bob), await bob.whenProven(), errors]).toEqual([["alice", "dave"], "expired", []]);
});
