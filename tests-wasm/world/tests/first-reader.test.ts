/** The first reader shows a document while the client's module downloads, and only what the client would show. */
import type { AccessOptions } from "remuda";
import { encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { SNAPSHOTS, UPDATES } from "../../../pkg/test/hostile-updates.js";
import { secretKeyOf } from "../generator/liar.js";
import { KINDS, open, routeOf } from "../lies/answers.js";
import { errorsOf, gate } from "../support/author-and-reader.js";
import type { Tab } from "../support/device.js";
import { written } from "../support/document-records.js";
import { forge } from "../support/forgery.js";
import { holdClient } from "../support/module-download.js";
import { openDocument, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SNAPSHOT = "snapshot ".repeat(20);
const WHOLE = `${SNAPSHOT}and record`;

/** A document with a compressed snapshot and a later batch. */
async function start(world: World, kind = { encrypted: true, authors: true }) {
  const team = await startTeam(world, kind);
  const [{ yjs, Y }, author] = [team.node.imports, await team.join("author")];
  const page = team.open(author, "page", { presence: false });
  await page.whenSynced;
  await page.type(SNAPSHOT).whenDurable();
  await page.whenProven();
  await page.whenArchived();
  page.destroy();
  const [lane, before] = [(await yjs.lanesOf(author, "page")).document, Y.encodeStateVector(page.doc)];
  const append = async (payload: Uint8Array) => (await author.append({ lane, payload })).durable;
  const addRecord = () => append(encode(UPDATE, [], Y.encodeStateAsUpdate(page.type("and record").doc, before)));
  const earlier = team.provider.fork();
  await addRecord();
  const device = team.device("reader");
  /** Opens the document, and gives the first reader a second. `load` lets the client's module arrive. */
  async function visit(tab: Tab = device.open(), options?: AccessOptions) {
    const module = gate();
    void holdClient(tab, module.opened);
    const page = openDocument(tab.imports, tab.imports.remuda.connect("/access", options));
    const errors = errorsOf(page);
    await world.sleep(1_000);
    const load = (): Promise<string> => {
      module.open();
      return page.whenSynced.then(() => page.text);
    };
    return { tab, page, errors, load, release: module.open };
  }
  return { team, author, lane, append, earlier, device, visit };
}

for (const encrypted of [true, false])
  for (const authors of [true, false])
    test(`the text shows first, and nothing is requested twice: encrypted ${encrypted}, authors ${authors}`, async (world) => {
      const { visit } = await start(world, { encrypted, authors });
      const { page, errors, load } = await visit();
      expect([page.text, page.synced, page.completeness, page.durable]).toEqual([WHOLE, false, "indexed", null]);
      expect([await load(), page.assurance, page.pendingDurable, errors]).toEqual([WHOLE, "lane-set", 0, []]);
      const routes = world.network.requests.flatMap(
        ({ from, line }) => (from === "reader" && /(access|open|heads|get|history)$/.exec(line)?.[0]) || [],
      );
      // The last request is for the author's certificate.
      expect(routes).toEqual(["access", "open", ...(authors ? ["access"] : [])]);
    });

test("the first text needs no worker message, no completed write and no lazily loaded script", async (world) => {
  const { device, visit } = await start(world);
  const tab = device.open();
  const { scope } = tab.realm;
  scope.Worker = class {
    postMessage = (): never => expect.unreachable("The page has sent a message to its worker.");
  };
  scope.refuseImport = () => new Promise(() => {});
  const { transaction } = scope.IDBDatabase.prototype;
  let writes = 0;
  scope.IDBDatabase.prototype.transaction = function (...args: unknown[]) {
    const made = transaction.apply(this, args);
    if (made.mode !== "readwrite") return made;
    writes += 1;
    return Object.defineProperty(made, "oncomplete", { get: () => null, set: () => {} });
  };
  expect((await visit(tab)).page.text).toBe(WHOLE);
  expect(writes).toBeGreaterThan(0);
});

test("the client's download starts after the reader's requests, or after half a second", async (world) => {
  const { team, device } = await start(world);
  const requestsOf = async ({ realm: { scope }, imports }: Tab): Promise<string[]> => {
    const [{ fetch }, names] = [scope, []];
    scope.fetch = (url: URL, init: RequestInit) => names.push(/\w+(?=_bg|$)/.exec(`${url}`)[0]) && fetch(url, init);
    openDocument(imports, imports.remuda.connect("/access"));
    await world.sleep(600);
    return names.slice(0, 5);
  };
  expect(await requestsOf(device.open())).toEqual(["remuda_reader", "access", "open", "access", "remuda_client"]);
  team.delay = gate().opened;
  expect(await requestsOf(team.device("late").open())).toEqual(["remuda_reader", "access", "remuda_client"]);
});

for (const staysOpen of [true, false])
  test(`documents that open after the first text load once it has ${staysOpen ? "synced" : "closed"}`, async (world) => {
    const [tab, module] = [(await start(world)).device.open(), gate()];
    void holdClient(tab, module.opened);
    const connection = tab.imports.remuda.connect("/access");
    const page = openDocument(tab.imports, connection);
    await world.eventually(() => expect(page.text).toBe(WHOLE));
    const later = new tab.imports.yjs.RemudaProvider(connection, "later", new tab.imports.Y.Doc());
    later.doc.getText().insert(0, "draft");
    if (!staysOpen) page.destroy();
    module.open();
    await later.whenLoaded;
    expect(page.synced).toBe(staysOpen);
    await later.whenDurable();
    expect(`${later.durableDoc.getText()}`).toBe("draft");
  });

test("two first tabs use the same keys", async (world) => {
  const { device, visit } = await start(world);
  const keys = new Set<string>();
  const visits = [device.open(), device.open()].map((tab) => {
    const { fetch } = tab.realm.scope;
    tab.realm.scope.fetch = (url: URL, init?: RequestInit) => {
      if (`${url}`.endsWith("/access")) keys.add(`${`${init.body}`.match(/Key":"\w+/g)}`);
      return fetch(url, init);
    };
    return visit(tab).then(async ({ page, load, errors }) => [page.text, await load(), ...errors]);
  });
  expect([(await Promise.all(visits)).flat(), keys.size]).toEqual([Array(4).fill(WHOLE), 1]);
});

for (const [fault, answer] of Object.entries({
  missing: async () => new Response("<!doctype html>"),
  unreachable: () => Promise.reject(new TypeError("Failed to fetch")),
  stalled: () => new Promise(() => {}),
}))
  test(`a page whose reader is ${fault} opens without an error`, async (world) => {
    const { device, visit } = await start(world);
    const tab = device.open();
    const { fetch } = tab.realm.scope;
    tab.realm.scope.fetch = (url: URL, init: RequestInit) => (/reader_bg/.test(`${url}`) ? answer() : fetch(url, init));
    const { page, load, errors } = await visit(tab);
    expect([page.text, await load(), errors]).toEqual(["", WHOLE, []]);
  });

for (const next of ["the client's start", "a reload", "a crash", "another user's visit"])
  test(`an edit of the first text is sent once after ${next}`, async (world) => {
    const { team, lane, device, visit } = await start(world);
    let current = await visit();
    current.page.type(", edited");
    await world.sleep(50);
    if (next === "a crash") current.tab.crash();
    else if (next !== "the client's start") await current.tab.close();
    if (next === "another user's visit") {
      device.cookie = "user=bob";
      const bob = await visit();
      expect([bob.page.text, await bob.load(), bob.page.pendingDurable]).toEqual([WHOLE, WHOLE, 0]);
      await bob.tab.close();
      device.cookie = "user=reader";
    }
    if (current.tab.realm.isEnded) current = await visit();
    const { page, load, errors } = current;
    expect([page.text, await load()]).toEqual([`${WHOLE}, edited`, `${WHOLE}, edited`]);
    await world.sleep(5_000);
    expect([page.pendingDurable, page.assurance, errors]).toEqual([0, "lane-set", []]);
    const log = (await team.join("witness")).subscribe({ lanes: [lane], from: "start" });
    await log.caughtUp();
    const records = (await log.read(0, 1 << 20)).filter(({ record }) => record === "application");
    expect(records.map(({ author }) => author)).toEqual(["author", "author", "reader"]);
    expect(Buffer.from(records[2].payload).includes("snapshot")).toBe(false);
  });

/** Shows the first text. The client then reads a history that lacks its last record. */
async function visitSecondHistory(world: World) {
  const { team, author, earlier, visit } = await start(world);
  const first = await visit();
  await author.close();
  await world.sleep(5_000);
  world.network.wrap(team.provider.url, () => ({
    fetch: (...args) => earlier.fetch(...args),
    socket: (...args) => earlier.socket(...args),
  }));
  const read = async (): Promise<string> => {
    await world.sleep(60_000);
    return `${(await team.node.imports.keeper.readDocument(team.admin, "page")).getText()}`;
  };
  return { ...first, visit, read };
}

test("first text that the client does not accept is reported, and never sent", async (world) => {
  const { tab, page, load, errors, visit, read } = await visitSecondHistory(world);
  expect([await load(), await read(), page.assurance]).toEqual([WHOLE, SNAPSHOT, "none"]);
  expect([page.error.code, errors]).toEqual(["client/stream-rolled-back", ["client/stream-rolled-back"]]);
  await tab.close();
  const again = await visit();
  expect([await again.load(), again.page.assurance, again.errors]).toEqual([SNAPSHOT, "lane-set", []]);
});

for (const moment of ["before the client's start", "before a reload", "afterwards", "through a second provider"])
  test(`words that are typed after unaccepted first text arrive without it: ${moment}`, async (world) => {
    const { tab, page, load, visit, read } = await visitSecondHistory(world);
    if (!moment.startsWith("before")) await load();
    if (moment === "through a second provider") {
      page.destroy();
      await new tab.imports.yjs.RemudaProvider(page.remuda, "page", page.doc).whenLoaded;
    }
    // So many edits are sent as one difference of two documents.
    for (let count = 0; count < 250; count++) page.type("x");
    await world.sleep(50);
    if (moment === "before a reload") await tab.close();
    await (moment === "before a reload" ? await visit() : { load }).load();
    expect(await read()).toBe(SNAPSHOT + "x".repeat(250));
  });

for (const signer of ["nobody", "a viewer", "a removed member", "a forger"])
  test(`a record that ${signer} has signed leaves the document to the client`, async (world) => {
    const { team, author, lane, visit } = await start(world);
    if (signer === "a viewer") team.rights.mallory = { role: "viewer" };
    const mallory = await team.join("mallory");
    const answer = {
      streamId: mallory.session.streamId,
      authors: await mallory.session.authors.source.current(),
    };
    await mallory.close();
    if (signer === "a removed member") await team.admin.removeMember("mallory");
    const [{ key }, messageId] = [(signer === "a forger" ? author : mallory).setup.options, "1".repeat(64)];
    const content = written("false");
    const payload = signer === "nobody" ? content : forge(answer, key, { lane, messageId, kind: 0, content });
    const accomplice = await team.admin.connect();
    await world.eventually(() => expect(accomplice.status.connection).toBe("open"));
    // This call passes no layer, so the accomplice does not sign. A member's client would refuse it.
    await accomplice.worker.send("send", [{ lane, messageId, payload }]);
    await world.sleep(500);
    const { page, load } = await visit();
    expect([page.text, await load()]).toEqual(["", WHOLE]);
  });

for (const carrier of ["record", "snapshot"])
  test(`a ${carrier} above the limits leaves the document to the client`, async (world) => {
    const { author, lane, append, visit } = await start(world);
    if (carrier === "record") await append(encode(UPDATE, [], UPDATES["nested values"](1_500)));
    else {
      const { checkpoint, generation } = await author.worker.call("heads", [{ lanes: [] }]);
      const content = SNAPSHOTS["nested values"](1_500);
      const file = await author.worker.call("sealSnapshot", [lane, checkpoint.receipt, content, generation]);
      await author.worker.call("putSnapshot", [lane, file]);
    }
    const { page, load, errors } = await visit();
    expect([page.doc.store.clients.size, await load()]).toEqual([0, WHOLE]);
    expect(errors).toEqual([carrier === "record" ? "client/not-an-update" : "decode/length-over-bound"]);
  });

test("nothing shows under another pinned key, without the right, or after a sign-out", async (world) => {
  const { team, author, device, visit } = await start(world);
  const pinned = async (providerKey: string) => (await visit(device.open(), { providerKey })).page.text;
  expect([await pinned(author.session.facts.providerKey), await pinned("11".repeat(32))]).toEqual([WHOLE, ""]);

  // The provider gives a guest the answer that a member got.
  let answer: Promise<ArrayBuffer>;
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      if (routeOf(request.url) !== "open") return server.fetch(request, from);
      answer ??= server.fetch(request, from).then((it) => it.arrayBuffer());
      return new Response(await answer);
    },
  }));
  const member = await visit(team.device("member").open());
  team.rights.guest = { lanes: ["guests"] };
  expect([member.page.text, (await visit(team.device("guest").open())).page.text]).toEqual([WHOLE, ""]);

  await member.tab.device.open().imports.remuda.signOut();
  await world.eventually(() => expect(member.page.text).toBe(""));
});

test("a deleted document shows no more than the client does", async (world) => {
  const { team, visit } = await start(world);
  await team.admin.deleteDocument("page");
  const { page, release } = await visit();
  const alone = team.open(await team.join("other"));
  await world.sleep(2_000);
  expect(["", alone.text]).toContain(page.text);
  release();
  await world.sleep(2_000);
  expect(page.text).toBe(alone.text);
});

test("no lie about a field of the answer shows a false text", async (world) => {
  const { team, author, device, visit } = await start(world, { encrypted: false, authors: false });
  const key = secretKeyOf(team.provider, author.session.facts.providerKey);
  await author.close();
  let [honest, told]: Buffer[] = [];
  world.network.wrap(team.provider.url, (server) => ({
    async fetch(request, from) {
      honest ??=
        routeOf(request.url) === "open"
          ? Buffer.from(await (await server.fetch(request, from)).arrayBuffer())
          : undefined;
      return routeOf(request.url) === "open" ? new Response(told ?? honest) : server.fetch(request, from);
    },
  }));
  const textOf = async (body?: Buffer): Promise<string> => {
    told = body;
    const { tab, page } = await visit(device.open());
    tab.crash();
    return page.text;
  };
  expect(await textOf()).toBe(WHOLE);
  expect(await textOf(Buffer.from(honest.toString("latin1").replace("and record", "and a lie!"), "latin1"))).toBe("");
  const accepted = new Set<string>();
  for (const [at, { path, shape }] of open("open", honest).slots.entries())
    for (const kind of /^(heads|HeadClaim)/.test(path) ? [] : KINDS[shape].slice(0, 1)) {
      const { slots, encode } = open("open", honest);
      slots[at].falsify(kind, []);
      const body = encode(key);
      const text = body.equals(honest) ? "" : await textOf(body);
      expect(["", SNAPSHOT, WHOLE]).toContain(text);
      if (text === WHOLE) accepted.add(path);
    }
  // The provider may sign these as it likes, or they are no part of the content.
  expect([...accepted].sort()).toEqual([
    "CheckpointReceipt.committed_at_ms",
    "CheckpointReceipt:FinalizedView.block_hash",
    "CheckpointReceipt:FinalizedView.height",
    "DurableWatermark.last_durable_sequence?",
    "open.heads",
  ]);
});
