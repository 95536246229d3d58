/** A page that passes no option starts without its endpoint, and its changes arrive once the endpoint names the same user, who claims them if the sign-in has changed. */
import { createHash } from "node:crypto";
import { captivePortal } from "../support/middleboxes.js";
import { follow, openDocument, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const HOUR_MS = 3_600_000;

async function start(world, options = {}) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const device = Object.assign(team.device("alice"), { hasEveryModule: false, confirm: () => true });
  const open = () => {
    const tab = device.open();
    const connecting = tab.imports.remuda.connect("/access", options);
    return Object.assign(openDocument(tab.imports, connecting), { tab, connecting });
  };
  const type = async (words, until) => {
    const page = open();
    await page.whenLoaded;
    await page.type(words)[until]();
    return page;
  };
  return {
    team,
    device,
    open,
    type,
    visit: async (words) => (await type(words, "whenDurable")).tab.close(),
    /** What another user reads. */
    async read() {
      await using carol = await team.join("carol");
      await put(carol, "last");
      const [{ texts }, page] = [follow(carol, "chat", { from: "start" }), team.open(carol)];
      await page.whenSynced;
      await world.eventually(() => expect(texts).toContain("last"));
      return [page.text, ...texts.filter((text) => text !== "last")];
    },
  };
}

/** Each changes the credentials while the page is offline, and keeps the user. */
const CHANGES = {
  "a new sign-in": ({ team, device }) => Object.assign(device, { cookie: team.signIn("alice") }),
  "an analytics cookie": ({ device }) =>
    Object.assign(device, { cookie: `${device.cookie}; views=${device.clock.now}` }),
  "a token function that fails offline": () => undefined,
};

for (const [name, change] of Object.entries(CHANGES))
  for (const isClosed of [false, true])
    test(`with ${name}, the offline changes of ${isClosed ? "a closed" : "an open"} page arrive`, async (world) => {
      const token = async () =>
        site.device.link.reaches(site.team.url) ? "alice" : Promise.reject(new Error("offline"));
      const site = await start(world, name.includes("token") ? { token } : {});
      await site.visit("Online.");
      site.device.link.cut();
      await (await site.type(" One.", "whenStored")).tab.close();
      change(site);
      let page = await site.type(" Two.", "whenStored");
      await page.remuda.append({ lane: "chat", payload: "offline" });
      if (isClosed) await page.tab.close();
      change(site);
      site.device.link.restore();
      if (isClosed) page = await site.type("", "whenDurable");
      await page.whenDurable();
      await put(page.remuda, "online");
      expect([page.error, ...(await site.read())]).toEqual([null, "Online. One. Two.", "offline", "online"]);
    });

for (const closed of [[], [0], [1], [0, 1]])
  test(`the offline appends of two tabs keep their order, with tabs [${closed}] closed`, async (world) => {
    const { device, visit, open, read } = await start(world);
    await visit("");
    device.setOnline(false);
    const [pages, texts] = [
      [open(), open()],
      ["1", "2", "3", "4", "5", "6"],
    ];
    for (const [at, payload] of texts.entries()) {
      await (await pages[at % 2].connecting).append({ lane: "chat", payload });
      await world.sleep(100);
    }
    for (const at of closed) await pages[at].tab.close();
    device.setOnline(true);
    await put(await (pages.find((_, at) => !closed.includes(at)) ?? open()).connecting, "online");
    expect(await read()).toEqual(["", ...texts, "online"]);
  });

test("dismissing a tab's offline appends leaves those that another tab made at the same time", async (world) => {
  const { device, visit, open, read } = await start(world);
  await visit("");
  device.setOnline(false);
  const [first, second] = await Promise.all([open().connecting, open().connecting]);
  const texts = Array.from({ length: 20 }, (_, at) => `${at}`);
  const append = (client, payloads) => Promise.all(payloads.map((payload) => client.append({ lane: "chat", payload })));
  const [drafts] = await Promise.all([append(first, Array(20).fill("draft")), append(second, texts)]);
  // A program may keep an entry as a number.
  for (const { entry } of drafts) await first.dismiss(BigInt(Number(entry)));
  device.setOnline(true);
  await put(second, "online");
  expect(await read()).toEqual(["", ...texts, "online"]);
});

test("the edits of a page that never connected arrive without a question if the sign-in is unchanged", async (world) => {
  const { team, device, open, visit, read } = await start(world);
  device.confirm = () => false;
  await visit("");
  team.delay = new Promise(() => null);
  const page = open().type("Early.");
  await world.sleep(1_000);
  await page.tab.close();
  team.delay = null;
  await visit("");
  expect(await read()).toEqual(["Early."]);
});

for (const hasNetwork of [true, false])
  test(`after another user's visit, the unclaimed changes of a page ${hasNetwork ? "with" : "without"} a network stay aside`, async (world) => {
    const { team, device, type, visit, read } = await start(world);
    await visit("Online.");
    team.portal = 503;
    device.setOnline(hasNetwork);
    await (await type(" Unknown.", "whenStored")).tab.close();
    team.portal = 0;
    device.setOnline(true);
    device.cookie = team.signIn("bob");
    await visit("");
    expect(await read()).toEqual(["Online."]);
    device.cookie = team.signIn("alice");
    device.confirm = () => false;
    await visit("");

    // Changes that stay aside do not hold up later ones.
    device.link.cut();
    const page = await type(" Later.", "whenStored");
    device.link.restore();
    await page.whenDurable();
    expect(await read()).toEqual(["Online. Later."]);
  });

test("changes that `onDisputed` leaves open arrive when a later page has asked", async (world) => {
  const options = { onDisputed: () => undefined };
  const { team, device, type, visit, read } = await start(world, options);
  await visit("Online.");
  device.link.cut();
  const page = await type(" Offline.", "whenStored");
  device.cookie = team.signIn("alice");
  device.link.restore();
  await world.eventually(() => expect(page.remuda.status.halted?.code).toBe("client/changes-disputed"));
  await page.tab.close();
  delete options.onDisputed;
  await visit("");
  expect(await read()).toEqual(["Online. Offline."]);
});

test("a script cannot test a guess of a session id against the answer", async (world) => {
  const team = await startTeam(world);
  const { generateHolderKey, generateMemberKey } = team.node.imports.remuda;
  const hex = ({ publicKey }) => Buffer.from(publicKey).toString("hex");
  const body = JSON.stringify({ holderKey: hex(await generateHolderKey()), memberKey: hex(await generateMemberKey()) });
  const ask = async (cookie) => {
    const headers = { "content-type": "application/json", cookie };
    const response = await team.node.realm.scope.fetch(`${team.url}/access`, { method: "POST", headers, body });
    return (await response.json()).signIn.digest;
  };
  Object.assign(team.rights, { alice: { sessionId: "42" }, mallory: { sessionId: "42" } });
  const digest = await ask("user=alice");
  expect(await ask("user=alice")).toBe(digest);
  expect(await ask("user=mallory"), "another account").not.toBe(digest);
  expect(["42", "session\n42"].map((text) => createHash("sha256").update(text).digest("hex"))).not.toContain(digest);
});

const HIDDEN = 0;
const PASSWORD = '<input type="password">';

for (const [token, location, status, body, isOutage] of [
  [null, "/maintenance.html", 503, "", true],
  [null, "/welcome", 200, "", false],
  [null, "/welcome", 403, "", false],
  [null, "/session", 200, '{"code":"anonymous"}', false],
  [null, "https://identity.example/", HIDDEN, "", false],
  ["alice", "/maintenance.html?back=/login", 200, "", true],
  ["alice", "/login", 503, "", true],
  ["alice", "/login", 200, "", false],
  ["alice", "/welcome", 200, PASSWORD, false],
  ["alice", "/welcome", 401, "", false],
  ["alice", "https://status.example/", HIDDEN, "", true],
] as const)
  test(`with ${token ? "its token" : "a cookie"}, a redirect to ${location} with ${status} ${body} is ${isOutage ? "an outage" : "a refusal"}`, async (world) => {
    const { device, open, type, visit, read } = await start(world, token ? { token } : {});
    await visit("Before.");
    device.setOnline(false);
    await (await type(" Unsent.", "whenStored")).tab.close();
    device.setOnline(true);

    const page = open();
    const { scope } = page.tab.realm;
    const { fetch } = scope;
    scope.fetch = async (url, init) => {
      if (!`${url}`.endsWith("/access")) return fetch(url, init);
      if (init.redirect === "manual") return new Response(null, { status: 302 });
      if (status === HIDDEN) throw new TypeError("Failed to fetch");
      return Object.defineProperty(new Response(body, { status }), "url", { value: new URL(location, url).href });
    };
    expect(await refusal(page.connecting)).toMatch(isOutage ? "accepted" : /^client\/access-denied/);
    await world.sleep(2_000);
    expect(page.text).toBe(isOutage ? "Before. Unsent." : "");
    await page.tab.close();
    await visit(" After.");
    expect(await read()).toEqual(["Before. Unsent. After."]);
  });

for (const [clock, beforeMs, afterMs] of [
  ["is fast", 5 * HOUR_MS, 5 * HOUR_MS],
  ["is slow", -5 * HOUR_MS, -5 * HOUR_MS],
  ["was set forward", 0, 5 * HOUR_MS],
] as const)
  test(`a device whose clock ${clock} uses its stored grant while the endpoint fails`, async (world) => {
    const { team, device, visit, read } = await start(world, { token: "alice" });
    device.skewMs = beforeMs;
    await visit("Before.");
    device.skewMs = afterMs;
    const date = beforeMs === afterMs ? {} : { date: new Date(world.now).toUTCString() };
    const portal = captivePortal(world, team.url, 502, date);
    await visit(" During.");
    portal.remove();
    expect(await read()).toEqual(["Before. During."]);
  });

test("a page that has seen its stream get authors starts offline", async (world) => {
  const team = await startTeam(world);
  const device = Object.assign(team.device("alice"), { hasEveryModule: false });
  const tab = device.open();
  const remuda = await tab.imports.remuda.connect("/access");
  team.admin = await team.server.imports.admin.createStream({ ...team.owner, authors: true });
  await remuda.renew();
  device.link.cut();
  expect(await refusal((await tab.reload()).imports.remuda.connect("/access"))).toBe("accepted");
});

test("a first visit waits out the endpoint's rate limit", async (world) => {
  const team = await startTeam(world);
  const portal = captivePortal(world, team.url, 429, { "retry-after": "5" });
  const joining = team.join("alice");
  await world.sleep(12_000);
  portal.remove();
  await put(await joining, "hello");
  expect(portal.requestsAtMs).toHaveLength(3);
});
