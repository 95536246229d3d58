/** Two users on one device: nothing is shown, signed or stored as the other. */
import { join } from "node:path";
import { outcome } from "../support/demo-user.js";
import { deleteDatabase } from "../support/storage-faults.js";
import { storedText } from "../support/stored-text.js";
import { follow, openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const jwt = (sub, iat) => `e30.${Buffer.from(JSON.stringify({ sub, iat })).toString("base64url")}.x`;
const subjectOf = (token) => JSON.parse(Buffer.from(token.split(".")[1], "base64url").toString()).sub;
const nextFailure = (remuda) =>
  new Promise((resolve) => remuda.addEventListener("failure", ({ detail }) => resolve(detail.failure.code)));
const announce = (tab, type) => tab.realm.scope.dispatchEvent(new Event(type));

async function start(world, kind = { encrypted: true, authors: true }) {
  const [team, device] = [await startTeam(world, kind), world.device()];
  /** A new tab, after `user` has signed in by cookie. */
  const newTab = (user = undefined) => {
    if (user) device.cookie = team.signIn(user);
    return device.open();
  };
  /** Starts to connect in a new tab, and opens a document. */
  const open = (user = undefined, options = {}) => {
    const tab = newTab(user);
    const connecting = tab.imports.remuda.connect("/access", options);
    return Object.assign(openDocument(tab.imports, connecting), { tab, connecting });
  };
  const type = async (page, words, until = "whenDurable") => {
    await page.whenLoaded;
    await page.type(words)[until]();
    return page;
  };
  return {
    team,
    device,
    newTab,
    open,
    type,
    visit: async (user, words, options = {}) => (await type(open(user, options), words)).tab.close(),
    halts: (page, code) => world.eventually(() => expect(page.remuda?.status.halted?.code).toBe(code)),
    shows: (page, text) => world.eventually(() => expect(page.text).toBe(text)),
    /** Types into a page that the endpoint never answers, and closes it. */
    async typeWhileConnecting(user, words, options) {
      const { requests } = team;
      team.delay = new Promise(() => null);
      const page = open(user, options).type("Early ");
      await world.eventually(() => expect(team.requests).toBeGreaterThan(requests));
      announce(page.type(words).tab, "pagehide");
      await world.sleep(1_000);
      if (options.unconfirmed !== "hide") expect(await storedText(page.tab)).toContain("remuda/yjs/");
      await page.tab.close();
      team.delay = null;
    },
    async syncedText(user, options) {
      const page = open(user, options);
      await page.whenSynced;
      await page.whenDurable();
      await page.tab.close();
      return page.text;
    },
  };
}

/** Opens the document again on the same client, and returns the text of its stored rows. */
async function reopenedText(page) {
  page.destroy();
  const again = openDocument(page.tab.imports, await page.connecting);
  await again.whenLoaded;
  return again.text;
}

test("cached access opens only for the token that obtained it, or for its renewal", async (world) => {
  const { team, open, type, visit } = await start(world);
  team.userOf = subjectOf;
  await visit(null, "salary", { token: jwt("alice", 1) });
  team.portal = 503;
  let page = null;
  for (const [options, expected] of [
    [{ token: jwt("bob", 1) }, "client/access-unreachable"],
    [{ token: jwt("bob", 1), unconfirmed: "show" }, "client/access-unreachable"],
    [{ token: jwt("bob", 1), offline: true }, "client/invalid-argument"],
    [{ token: jwt("alice", 2), unconfirmed: "hide" }, "client/access-unreachable"],
    [{ token: jwt("alice", 2) }, "ok"],
    [{ token: jwt("alice", 1), unconfirmed: "hide" }, "ok"],
  ]) {
    await page?.tab.close();
    page = open(null, options);
    expect(await outcome(page.connecting)).toBe(expected);
    await world.sleep(1_000);
    expect(page.text).toBe(expected === "ok" ? "salary" : "");
  }
  await type(page, " sent with the cached grant");
});

for (const hasOpenTab of [false, true]) {
  test(`an unconfirmed user's changes are never sent as the last user's${hasOpenTab ? ", whose tab is open" : ""}`, async (world) => {
    const { team, open, type, halts, shows } = await start(world);
    const alice = await type(open("alice"), "Alice.");
    if (!hasOpenTab) await alice.tab.close();
    team.portal = 503;
    const bob = await type(open("bob"), " Bob.", "whenStored");
    void outcome(bob.remuda.append({ lane: "chat", payload: "by Bob" }));
    const { requests } = team;
    await world.eventually(() => expect(team.requests).toBeGreaterThan(requests));
    if (hasOpenTab) {
      expect(alice.text, "through the channel between tabs").toBe("Alice.");
      expect(await reopenedText(alice), "through the database").toBe("Alice.");
    }
    team.portal = 0;
    await halts(bob, "client/user-changed");
    await shows(bob, "");
    await Promise.all([alice.tab.close(), bob.tab.close()]);

    const again = await type(open("alice"), " Alice again.");
    await put(again.remuda, "last");
    expect(again.text).toBe("Alice. Alice again.");
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["last"]));
  });
}

for (const [typist, signedIn, outcome] of [
  ["alice", "alice", "sends"],
  ["bob", "bob", "halts at"],
  ["bob", "alice", "leaves"],
] as const) {
  test(`Alice's open tab ${outcome} what an unconfirmed page of ${typist} has left`, async (world) => {
    const { team, device, open, type, halts } = await start(world);
    const alice = await type(open("alice"), "Alice.");
    device.link.cut();
    const unconfirmed = await type(open(typist === "alice" ? null : typist), " Offline.", "whenStored");
    await unconfirmed.remuda.append({ lane: "chat", payload: "offline" });
    await unconfirmed.tab.close();
    if (signedIn !== typist) device.cookie = team.signIn(signedIn);
    device.link.restore();
    await world.sleep(60_000);
    if (outcome === "halts at") await halts(alice, "client/user-changed");
    const carol = await team.join("carol");
    await put(carol, "last");
    const [{ texts }, page] = [follow(carol, "chat", { from: "start" }), team.open(carol)];
    await page.whenSynced;
    await world.eventually(() => expect(texts).toContain("last"));
    expect([texts, page.text]).toEqual(
      outcome === "sends" ? [["offline", "last"], "Alice. Offline."] : [["last"], "Alice."],
    );
  });
}

for (const isOnline of [true, false]) {
  test(`a closed page's changes are set aside although the cached user signs in next, ${isOnline ? "on" : "off"}line`, async (world) => {
    const { team, device, open, type, visit } = await start(world);
    await visit("alice", "Alice.");
    team.portal = 503;
    device.setOnline(isOnline);
    const bob = await type(open("bob"), " Bob.", "whenStored");
    await bob.remuda.append({ lane: "chat", payload: "by Bob" });
    await bob.tab.close();
    team.portal = 0;
    device.setOnline(true);
    const alice = await type(open("alice"), " Again.");
    await put(alice.remuda, "last");
    expect([alice.text, alice.error.code]).toEqual(["Alice. Again.", "client/changes-disputed"]);
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(["last"]));
  });
}

for (const isOwn of [true, undefined]) {
  test(`a page that shows a closed page's held edits ${isOwn ? "sends them with consent" : "halts without consent"}`, async (world) => {
    const { team, open, type, visit, halts, shows } = await start(world);
    await visit("alice", "Alice.");
    team.portal = 503;
    await (await type(open("alice"), " First.", "whenStored")).tab.close();
    const second = await type(open(null, { onDisputed: () => isOwn }), " Second.", "whenStored");
    expect(second.text).toBe("Alice. First. Second.");
    team.portal = 0;
    await (isOwn ? second.whenDurable() : halts(second, "client/changes-disputed"));
    await world.sleep(10_000);
    await shows(team.open(team.join("carol")), isOwn ? "Alice. First. Second." : "Alice.");
  });
}

/** The cookie after a sign-in, and whether it can show that somebody else was signed in. */
const COOKIES = {
  "a sessionId": { signIn: (team, user) => team.signIn(user), isTelling: true },
  "no sessionId": { signIn: (_, user) => `user=${user}`, isTelling: false },
};

for (const [kind, { signIn, isTelling }] of Object.entries(COOKIES))
  for (const [typist, isClosed] of [
    ["bob", false],
    ["alice", false],
    ["alice", true],
  ]) {
    const isSent = typist === "alice" || !isTelling;
    const whose = `${typist}'s ${isClosed ? "closed" : "open"} page`;
    test(`with ${kind}, the changes of ${whose} are ${isSent ? "" : "not "}sent as Alice`, async (world) => {
      const { team, device, open, type, visit, halts, syncedText } = await start(world, {});
      device.cookie = signIn(team, "alice");
      await visit(null, "Alice.");
      team.portal = 503;
      if (typist === "bob") device.cookie = signIn(team, "bob");
      const page = await type(open(), " Offline.", "whenStored");
      void outcome((await page.remuda.append({ lane: "chat", payload: "offline" })).durable);
      if (isClosed) await page.tab.close();
      if (typist === "bob") device.cookie = signIn(team, "alice");
      // A request with Bob's cookie may be on its way.
      await world.sleep(1_000);
      team.portal = 0;
      if (!isClosed) await (isSent ? page.whenDurable() : halts(page, "client/changes-disputed"));
      const again = await type(open(), " Again.");
      await put(again.remuda, "last");
      expect(again.error?.code).toBe(isSent ? undefined : "client/changes-disputed");
      expect((await syncedText(null, { token: "carol", user: "carol" })).includes("Offline")).toBe(isSent);
      const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
      await world.eventually(() => expect(texts).toEqual(isSent ? ["offline", "last"] : ["last"]));
    });
  }

for (const [cookie, sessionId, isSent] of [
  ["seen=2", undefined, true],
  ["seen=2", "first", true],
  ["seen=1", "second", false],
]) {
  test(`with the cookie ${cookie} and ${sessionId ? `the sessionId ${sessionId}` : "no sessionId"}, offline edits are ${isSent ? "" : "not "}sent`, async (world) => {
    const { team, device, open, type, visit, halts } = await start(world, {});
    const session = team.signIn("alice");
    team.rights.alice = { sessionId: sessionId && "first" };
    device.cookie = `${session}; ${cookie.replace("seen=2", "seen=1")}`;
    await visit(null, "Alice.");
    team.portal = 503;
    const page = await type(open(), " Offline.", "whenStored");
    [team.rights.alice, device.cookie] = [{ sessionId }, `${session}; ${cookie}`];
    // A request with the earlier cookies may be on its way.
    await world.sleep(1_000);
    team.portal = 0;
    await (isSent ? page.whenDurable() : halts(page, "client/changes-disputed"));
  });
}

for (const isOwn of [false, true]) {
  test(`after another sign-in, an open page's changes follow the user's answer: ${isOwn}`, async (world) => {
    const { team, open, type, visit, halts, syncedText } = await start(world);
    await visit("alice", "Alice.");
    team.portal = 503;
    const asked = [];
    const onDisputed = ({ appends, documents }) => asked.push([appends, documents]) && isOwn;
    const page = await type(open("alice", { onDisputed }), " Unknown.", "whenStored");
    void outcome((await page.remuda.append({ lane: "chat", payload: "unknown" })).durable);
    team.portal = 0;
    await (isOwn ? page.whenDurable() : halts(page, "client/user-changed"));
    expect(asked).toEqual([[1, 1]]);
    await put((await type(open(), " Again.")).remuda, "last");
    expect((await syncedText(null, { token: "carol", user: "carol" })).includes("Unknown")).toBe(isOwn);
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(isOwn ? ["unknown", "last"] : ["last"]));
  });
}

test("a session cookie that returns after another user's visit identifies nobody", async (world) => {
  const { team, device, open, type, visit } = await start(world, {});
  await visit("alice", "Alice.");
  const { cookie } = device;
  team.portal = 503;
  await (await type(open("bob"), " Unknown.", "whenStored")).tab.close();
  team.portal = 0;
  await visit(null, " Bob.");
  device.cookie = cookie;
  const alice = await type(open(), " Again.");
  expect([alice.text.includes("Unknown"), alice.error.code]).toEqual([false, "client/changes-disputed"]);
});

for (const [first, next, isSent] of [
  ["bob", "alice", false],
  [null, null, true],
]) {
  test(`edits of a page that retries its start are ${isSent ? "sent in the same" : "not sent after another"} session`, async (world) => {
    const { team, device, open, visit, syncedText } = await start(world, {});
    await visit("alice", "Alice.");
    team.portal = 503;
    const page = open(first, { unconfirmed: "hide" }).type("Early.");
    await world.eventually(() => expect(page.error?.code).toBe("client/access-unreachable"));
    if (next) device.cookie = team.signIn(next);
    await world.sleep(1_000);
    team.portal = 0;
    await (isSent
      ? page.whenDurable()
      : world.eventually(() => expect(page.error?.code).toBe("client/changes-disputed")));
    expect((await syncedText(null, { token: "carol", user: "carol" })).includes("Early")).toBe(isSent);
  });
}

for (const isTakenBack of [false, true]) {
  test(`a later page does not send the edits that it shows of ${isTakenBack ? "a halted" : "an open"} page of another user`, async (world) => {
    const { team, device, open, type, visit, halts, shows, syncedText } = await start(world);
    await visit("alice", "Alice.");
    team.portal = 503;
    const alice = open();
    await alice.whenLoaded;
    const bob = await type(open("bob"), " Bob.", "whenStored");
    await shows(alice, "Alice. Bob.");
    await (isTakenBack ? alice : bob).tab.leave();
    if (isTakenBack) {
      await world.sleep(1_000);
      team.portal = 0;
      await halts(bob, "client/user-changed");
    }
    device.cookie = team.signIn("alice");
    await world.sleep(1_000);
    team.portal = 0;
    if (isTakenBack) alice.tab.back();
    await halts(alice, "client/changes-disputed");
    expect(await syncedText(null, { token: "carol", user: "carol" })).toBe("Alice.");
  });
}

test("two unconfirmed tabs of one user send their edits without a question", async (world) => {
  const { team, open, type, visit, shows } = await start(world);
  await visit("alice", "Alice.");
  team.portal = 503;
  const pages = [await type(open(), " One.", "whenStored"), await type(open(), " Two.", "whenStored")];
  team.portal = 0;
  await Promise.all(pages.map((page) => page.whenDurable()));
  await shows(team.open(team.join("carol")), "Alice. One. Two.");
});

test("an open tab takes over the edits of a closed page once another start has confirmed them", async (world) => {
  const { team, device, newTab, open, type, shows } = await start(world, {});
  const first = await type(open("alice"), "Alice.");
  team.portal = 503;
  await (await type(open(), " Held.", "whenStored")).tab.close();
  team.portal = 0;
  device.link.cut(team.provider.url);
  await newTab().imports.remuda.connect("/access");
  await shows(first, "Alice. Held.");
  expect(first.pendingDurable).toBeGreaterThan(0);
});

test("an endpoint that names no user has only one, so a closed page's changes are sent without a question", async (world) => {
  const { team, open, type, visit, syncedText } = await start(world, {});
  world.network.wrap(team.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      return response.ok ? Response.json({ ...(await response.json()), user: undefined }) : response;
    },
  }));
  await visit("alice", "Online.");
  team.portal = 503;
  await (await type(open(), " Offline.", "whenStored")).tab.close();
  team.portal = 0;
  await open().whenDurable();
  expect(await syncedText(null, { token: "carol", user: "carol" })).toBe("Online. Offline.");
});

test("a renewed token names its user, so its closed page's changes are sent without a question", async (world) => {
  const { team, open, type, visit, syncedText } = await start(world);
  team.userOf = subjectOf;
  await visit(null, "Alice.", { token: jwt("alice", 1) });
  team.portal = 503;
  const page = await type(open(null, { token: jwt("alice", 2) }), " Offline.", "whenStored");
  await page.remuda.append({ lane: "chat", payload: "offline" });
  await page.tab.close();
  team.portal = 0;
  const again = open(null, { token: jwt("alice", 3) });
  const { texts } = follow(await again.connecting, "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["offline"]));
  expect(await syncedText(null, { token: jwt("alice", 3) })).toBe("Alice. Offline.");
});

test("an open page's held appends are listed, can be dismissed, and arrive in order once it is confirmed", async (world) => {
  const { team, newTab, open, type } = await start(world);
  const first = await type(open("alice"), "Alice.");
  // An edit from before a slow connection has a copy in the outbox, which its page removes shortly afterwards.
  await world.sleep(1_000);
  await first.tab.close();
  team.portal = 503;
  const remuda = await newTab().imports.remuda.connect("/access");
  const tickets = [];
  for (const payload of ["1", "dismissed", "2"]) tickets.push(await remuda.append({ lane: "chat", payload }));
  await remuda.dismiss(tickets[1].entry);
  const listed = [];
  for await (const { payload, state } of remuda.outbox())
    if (state === "queued") listed.push(String.fromCharCode(...payload));
  expect([listed, remuda.status.outbox.queued]).toEqual([["1", "2"], 2]);
  team.portal = 0;
  await tickets[0].provisional;
  await put(remuda, "3");
  expect(await Promise.all(tickets.map((it) => outcome(it.durable)))).toEqual(["ok", "outbox/withdrawn", "ok"]);
  const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
  await world.eventually(() => expect(texts).toEqual(["1", "2", "3"]));
});

test("the edits of a page with a cookie that never connected are sent only if the user claims them", async (world) => {
  const { visit, typeWhileConnecting, syncedText } = await start(world);
  await visit("alice", "Alice.");
  await typeWhileConnecting("bob", "Bob.", {});
  expect(await syncedText("alice")).toBe("Alice.");
  expect(await syncedText("alice", { onDisputed: () => true })).toContain("Early Bob.");
});

for (const isReloaded of [false, true]) {
  test(`signOut() ends the user of the calling ${isReloaded ? "tab's earlier page" : "page"}, not the last to sign in`, async (world) => {
    const { device, open, type, halts, syncedText } = await start(world);
    const alice = await type(open(null, { token: "alice" }), "Alice.");
    const bob = await type(open(null, { token: "bob" }), " Bob.");
    device.link.cut();
    await type(bob, " Unsent.", "whenStored");
    const tab = isReloaded ? device.open() : alice.tab;
    tab.realm.scope.sessionStorage = alice.tab.realm.scope.sessionStorage;
    await tab.imports.remuda.signOut();
    await halts(alice, "client/signed-out");
    expect(bob.remuda.status.halted).toBe(null);
    await bob.tab.close();
    device.link.restore();
    expect(await syncedText(null, { token: "bob" })).toContain("Unsent.");
  });
}

test("on an unencrypted stream, an open tab does not take the edits that an unconfirmed or connecting page left", async (world) => {
  const { team, device, open, type } = await start(world, {});
  const items = () => Object.keys(device.localStorage).length;
  const typeAndUnload = async (page, words) => {
    const before = items();
    await Promise.resolve(void page.type(words));
    announce(page.tab, "pagehide");
    return items() - before;
  };
  const alice = await type(open("alice"), "Alice.");

  team.portal = 503;
  const unconfirmed = open("bob");
  await unconfirmed.whenLoaded;
  expect(await typeAndUnload(unconfirmed, "Unconfirmed. ")).toBe(1);
  await unconfirmed.tab.close();

  team.delay = new Promise(() => null);
  const { requests } = team;
  const connecting = open();
  await world.eventually(() => expect(team.requests).toBeGreaterThan(requests));
  expect(await typeAndUnload(connecting, "Connecting. ")).toBe(1);
  await world.eventually(async () => expect(await storedText(connecting.tab)).toContain("remuda/yjs/"));
  await connecting.tab.close();

  expect(await reopenedText(alice)).toBe("Alice.");
  expect(items(), "nothing is deleted").toBeGreaterThanOrEqual(2);
});

test("the edits of a page that never connected go to the user of its token", async (world) => {
  const { team, visit, typeWhileConnecting, syncedText } = await start(world);
  team.userOf = subjectOf;
  await visit(null, "Alice.", { token: jwt("alice", 1) });
  await typeWhileConnecting(null, "Bob.", { token: async () => jwt("bob", 1) });
  expect(await syncedText(null, { token: jwt("alice", 2) })).toBe("Alice.");
  expect(await syncedText(null, { token: jwt("bob", 2) })).toMatch(/^(Early Bob.Alice.|Alice.Early Bob.)$/);
});

test("with `hide`, nobody adopts the edits of a page with a cookie that never connected", async (world) => {
  const { visit, typeWhileConnecting, syncedText } = await start(world);
  const options = { unconfirmed: "hide" };
  await visit("alice", "Alice.", options);
  await typeWhileConnecting("bob", "Bob.", options);
  expect(await syncedText("alice", options)).toBe("Alice.");
});

for (const isOwn of [false, true]) {
  test(`the unconfirmed changes of a closed page wait until their user ${isOwn ? "claims" : "disowns"} them`, async (world) => {
    const { team, device, newTab, open, type, visit } = await start(world);
    device.skewMs = isOwn ? -600_000 : 600_000;
    await visit("alice", "Alice.");
    team.portal = 503;
    const unknown = await type(open(isOwn ? "alice" : "bob"), " Unknown.", "whenStored");
    // The outbox gets a copy of the edit. The client dates its appends by the provider's clock.
    await world.eventually(() => {
      expect(unknown.remuda.status.outbox.queued).toBeGreaterThan(0);
      expect(unknown.remuda.status.clockOffsetMs).toBeTruthy();
    });
    await unknown.remuda.append({ lane: "chat", payload: "unknown" });
    await unknown.tab.close();
    team.portal = 0;
    await visit("bob", " Bob.");

    const { imports } = newTab("alice");
    const undecided = await imports.remuda.connect("/access");
    expect(await nextFailure(undecided)).toBe("client/changes-disputed");
    await put(undecided, "first");
    await undecided.close();

    const asked = [];
    const onDisputed = ({ appends, documents }) => asked.push([appends, documents]) && isOwn;
    const deciding = await imports.remuda.connect("/access", { onDisputed });
    await put(deciding, "last");
    await deciding.close();
    const page = openDocument(imports, imports.remuda.connect("/access", { onDisputed }));
    await page.whenSynced;
    await page.whenDurable();
    expect([asked, page.text.includes("Unknown")]).toEqual([[[1, 1]], isOwn]);
    const { texts } = follow(await team.join("carol"), "chat", { from: "start" });
    await world.eventually(() => expect(texts).toEqual(isOwn ? ["first", "unknown", "last"] : ["first", "last"]));
  });
}

test("the same user's unconfirmed edits are sent once the endpoint answers", async (world) => {
  const { team, open, type, visit, shows } = await start(world);
  await visit("alice", "Before.");
  team.portal = 503;
  const page = await type(open(), " Offline.", "whenStored");
  team.portal = 0;
  await page.whenDurable();
  await shows(team.open(team.join("carol")), "Before. Offline.");
});

test("signing out ends and clears running, suspended, starting and in-memory clients", async (world) => {
  const { newTab, open, type, halts, shows } = await start(world);
  const running = await type(open("alice"), "Notes");
  const [suspended, memory] = [open(), open(null, { storage: "memory" })];
  for (const page of [suspended, memory]) await shows(page, "Notes");
  expect(await storedText(running.tab)).toContain("alice");
  await suspended.tab.leave();
  const { remuda } = newTab().imports;
  let starting = null;
  await new Promise((asked) => {
    starting = outcome(remuda.connect("/access", { token: () => new Promise(() => asked()) }));
  });
  await remuda.signOut();
  suspended.tab.back();
  expect(await starting).toBe("client/signed-out");
  for (const page of [running, suspended, memory]) {
    await halts(page, "client/signed-out");
    await shows(page, "");
    expect(page.tab.imports.Y.encodeStateAsUpdate(page.doc).length, "no deletion is left").toBe(2);
  }
  expect(await storedText(running.tab)).not.toContain("alice");
});

test("a client in memory creates no database, also for edits made before it has connected", async (world) => {
  const page = (await start(world)).open("alice", { storage: "memory" }).type("early");
  await page.whenDurable();
  announce(page.tab, "pagehide");
  const { indexedDB, localStorage, sessionStorage } = page.tab.realm.scope;
  expect([await indexedDB.databases(), Object.keys(localStorage), Object.keys(sessionStorage)]).toEqual([[], [], []]);
});

test("a database that vanished between two visits is reported", async (world) => {
  const { newTab, visit } = await start(world);
  await visit("alice", "Notes");
  const tab = newTab();
  await deleteDatabase(tab, "remuda");
  expect(await nextFailure(await tab.imports.remuda.connect("/access"))).toBe("client/data-lost");
});

for (const role of ["owner", "follower"]) {
  test(`a reload leaves no second cursor, in the tab of the ${role}`, async (world) => {
    const { team, newTab, open } = await start(world);
    const bob = team.open(team.join("bob"));
    const lives = () => [...bob.awareness.getStates().values()].flatMap(({ life }) => life ?? []);
    if (role === "follower") await newTab("alice").imports.remuda.connect("/access");
    // A cursor that nobody withdraws expires after 30 s.
    for (const life of [1, 2]) {
      const page = open("alice");
      page.awareness.setLocalState({ life });
      await world.eventually(() => expect(lives()).toEqual([life]), 15_000);
      expect(page.remuda.role).toBe(role);
      await page.tab.close();
    }
    await world.eventually(() => expect(lives()).toEqual([]), 15_000);
  });
}

test("a forbidden or removed user's client halts, and one who is not signed in waits", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const clients = await Promise.all(["ann", "bob", "cat"].map((user) => team.join(user)));
  for (const client of clients) await put(client, "before");
  const [ann, bob, cat] = clients.map((client) => follow(client));
  Object.assign(team.decisions, { ann: "forbidden", bob: null, cat: null });
  await team.admin.removeMember("bob");
  expect([await ann.ended, await bob.ended]).toEqual(["client/access-denied", "client/access-denied"]);
  expect(await refusal(team.join("ann"))).toContain("HTTP 403");
  delete team.decisions.cat;
  await put(clients[2], "after");
  await world.eventually(() => expect(cat.texts).toContain("after"));
});

test("a group on a new lane is created after the grants were revoked", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  team.rights.ann = { verbs: ["APPEND", "CONSUME", "ACKNOWLEDGE", "GROUP_ADMIN", "LANE_ADMIN"] };
  const ann = await team.join("ann");
  await put(ann, "before");
  await team.admin.revokeGrants();
  expect((await ann.createGroup({ lane: "jobs", group: "workers" })).config.lane).toBe(await ann.lane("jobs"));
});

test("clients of one user with other rights from other URLs each keep their grant", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { connect, signOut } = team.node.imports.remuda;
  const storage = { path: join(world.folder, "client") };
  const openBoard = async (board) => {
    team.rights.bob = { documents: [board] };
    const page = team.open(await connect(`${team.url}/access?${board}`, { token: "bob", storage }), board);
    // A session that opens later would ask for the right to send the other board's stored edit.
    await page.whenSynced;
    await world.eventually(() => expect(page.remuda.status.connection).toBe("open"));
    return page;
  };
  const boards = [await openBoard("roadmap"), await openBoard("hiring")];
  await Promise.all(boards.map((board) => board.type("edit").whenDurable()));
  const { requests } = team;
  await Promise.all(boards.map((board) => board.type("more").whenDurable()));
  expect([boards.map(({ remuda }) => remuda.role), team.requests]).toEqual([["owner", "owner"], requests]);
  await signOut("default", { storage });
  await world.eventually(() => expect(boards.map(({ text }) => text)).toEqual(["", ""]));
});
