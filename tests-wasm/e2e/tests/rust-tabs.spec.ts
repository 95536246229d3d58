/** Several tabs of one user share a stream through `remuda::connect`. */
import { generateKeyPairSync, sign } from "node:crypto";
import type { BrowserContext, Page } from "@playwright/test";
import { put, startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import {
  devices,
  history,
  interceptSockets,
  load,
  PRIVATE,
  shows,
  start,
  type Team,
  visit,
} from "../support/rust-app.js";

/** Opens a tab that shows the lane "chat", and collects its events in `events`. */
async function open(context: BrowserContext, team: Team): Promise<Page> {
  return listen(await start(await visit(context, team)));
}

async function listen(page: Page): Promise<Page> {
  await page.evaluate(() => {
    window.events = [];
    window.note = (event: string) => events.push(event);
    app.listen();
  });
  return page;
}

const send = (page: Page, text: string, lane = "chat") =>
  page.evaluate(([lane, text]) => app.put(lane, text), [lane, text]);
const hasStatus = (page: Page, status: string) => expect.poll(() => page.evaluate(() => app.status())).toBe(status);
const failures = (page: Page) => page.evaluate(() => events.filter((event: string) => event.includes(":")));

function countSockets(page: Page): { count: number } {
  const sockets = { count: 0 };
  page.on("websocket", () => sockets.count++);
  return sockets;
}

for (const kind of ["standard", "fast"]) {
  test(`${kind}: three tabs read and append as one device, over one connection`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const keys = devices(context);
    const leader = await open(context, team);
    await send(leader, "first");
    const followers = [await visit(context, team), await visit(context, team)];
    const sockets = followers.map(countSockets);
    for (const page of followers) await listen(await start(page));
    const tabs = [leader, ...followers];
    const texts = tabs.map((_, tab) => Array.from({ length: 20 }, (_, index) => `${tab}.${index}`));
    const sendAll = (texts: string[]) => Promise.all(texts.map((text) => app.put("chat", text)));
    await Promise.all(tabs.map((page, tab) => page.evaluate(sendAll, texts[tab])));

    const all = (await history(team)).map((line) => line.replace("alice: ", ""));
    expect(all).toHaveLength(61);
    for (const own of texts) expect(all.filter((text) => own.includes(text))).toEqual(own);
    for (const page of tabs) {
      await shows(page, ...all);
      await hasStatus(page, "Open 0");
      expect(await failures(page)).toEqual([]);
    }
    expect(keys.size).toBe(1);
    expect(sockets).toEqual([{ count: 0 }, { count: 0 }]);
  });

  for (const end of ["closes", "crashes", "is frozen", "is blocked"]) {
    test(`${kind}: a follower continues when the leader ${end}`, async ({ context, programs }) => {
      const team = await startHosted(programs, { ...PRIVATE, class: kind });
      const leader = await visit(context, team);
      const network = await interceptSockets(leader);
      await listen(await start(await load(leader, team.url)));
      await send(leader, "first");
      const follower = await open(context, team);
      network.down = false;
      const unanswered = send(follower, "unanswered");
      await expect.poll(() => history(team)).toContain("alice: unanswered");
      network.up = false;
      await leader.evaluate(() => app.queue("chat", "unsent"));

      const devtools = await context.newCDPSession(leader);
      if (end === "closes") await leader.close();
      if (end === "crashes") devtools.send("Page.crash").catch(() => "The page is gone.");
      // Playwright keeps a page active, so it gets only the event. A dialog really stops it.
      if (end === "is frozen") await leader.evaluate(() => document.dispatchEvent(new Event("freeze")));
      const dialog = end === "is blocked" && leader.waitForEvent("dialog");
      if (dialog) await leader.evaluate(() => void setTimeout(alert, 200));
      await unanswered;
      await send(follower, "last");
      const texts = ["first", "unanswered", "unsent", "last"];
      await shows(follower, ...texts);

      if (end === "is frozen") await leader.evaluate(() => document.dispatchEvent(new Event("resume")));
      if (dialog) await (await dialog).dismiss();
      if (end.startsWith("is")) {
        await send(leader, "back");
        texts.push("back");
        await shows(leader, ...texts);
        expect(await failures(leader)).not.toContain("Storage: store/fenced");
      }
      expect(await history(team)).toEqual(texts.map((text) => `alice: ${text}`));
    });
  }
}

test("a follower reads its own lanes, and gets its refusals", async ({ context, programs }) => {
  const team = await startHosted(programs, { ...PRIVATE, config: { maxMessageBytes: 2_000 } });
  await put(await team.join("bob"), "by Bob", "other");
  await open(context, team);
  const follower = await open(context, team);
  await follower.evaluate(() => void app.follow("other"));
  await shows(follower, "by Bob");
  await send(follower, "in a new lane", "new");
  expect(await history(team, "new")).toEqual(["alice: in a new lane"]);
  await expect(send(follower, "x".repeat(3_000))).rejects.toThrow("provider/message-too-large");
});

test("a follower gets the new data key after a removal", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  await put(await team.join("bob"), "before");
  const tabs = [await open(context, team), await open(context, team)];
  await shows(tabs[1], "before");
  await team.admin.removeMember("bob");
  await put(await team.join("carol"), "after");
  await send(tabs[1], "mine");
  for (const page of tabs) await shows(page, "before", "after", "mine");
});

test("every tab sees an outage and the unsent appends", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const tabs = [await open(context, team), await open(context, team)];
  await hasStatus(tabs[1], "Open 0");
  await team.host.end();
  await tabs[1].evaluate(() => app.queue("chat", "waits"));
  for (const page of tabs) {
    await hasStatus(page, "Offline 1");
    expect((await failures(page))[0]).toMatch(/^Offline: transport\//);
  }
  await team.host.start();
  for (const page of tabs) await hasStatus(page, "Open 0");
  await tabs[1].evaluate(() => app.signOut());
  for (const page of tabs)
    await expect.poll(() => page.evaluate(() => events.slice(-2))).toEqual(["SignedOut: client/signed-out", "Closed"]);
});

test("two connections of one page are two tabs, and a call moves the network", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await open(context, team);
  const sockets = countSockets(page);
  await page.evaluate(async () => {
    window.second = await rust.App.connect(false);
    await second.put("chat", "follows");
  });
  const before = sockets.count;
  expect(await page.evaluate(() => second.askEngine())).toBe(true);
  await send(page, "was replaced");
  await expect.poll(() => sockets.count).toBe(before + 1);
  await page.evaluate(() => second.free());
  await send(page, "leads again");
  await shows(page, "follows", "was replaced", "leads again");
  expect(await failures(page)).toEqual([]);
});

test("a follower takes over from a leader whose token has expired", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const tabs = [await visit(context, team), await visit(context, team)];
  team.userOf = () => "alice";
  for (const [index, page] of tabs.entries())
    await page.evaluate(async (token) => {
      window.app = await rust.App.connectWithToken(token);
    }, `token${index}`);
  await send(tabs[0], "first");
  team.userOf = (token) => (token === "token0" ? "" : "alice");
  await team.admin.revokeGrants();
  await send(tabs[1], "second");
  expect(await history(team)).toEqual(["alice: first", "alice: second"]);
});

test("idle tabs start no transaction, and a record wakes only its lane's readers", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const tabs = [await open(context, team), await open(context, team)];
  const lanes = Array.from({ length: 30 }, (_, index) => `lane ${index}`);
  await tabs[0].evaluate((lanes) => Promise.all(lanes.map((lane) => app.put(lane, "x"))), lanes);
  await tabs[1].evaluate((lanes) => void lanes.map((lane) => app.follow(lane)), lanes);
  const lines = lanes.map(() => "x");
  await shows(tabs[1], ...lines);
  await tabs[1].waitForTimeout(2_000);
  for (const page of tabs)
    await page.evaluate(() => {
      const { transaction } = IDBDatabase.prototype;
      window.transactions = 0;
      IDBDatabase.prototype.transaction = function (...args) {
        window.transactions++;
        return transaction.apply(this, args);
      };
    });
  await tabs[1].waitForTimeout(4_000);
  for (const page of tabs) expect(await page.evaluate(() => transactions)).toBe(0);
  await send(tabs[0], "one");
  await shows(tabs[1], ...lines, "one");
  expect(await tabs[1].evaluate(() => transactions)).toBeLessThan(10);
});

test("tabs with their own grant share a stream", async ({ context, programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const hex = (key: typeof publicKey) => Buffer.from(key.export({ format: "jwk" }).x, "base64url").toString("hex");
  const data = { holderKey: hex(publicKey), memberKey: hex(generateKeyPairSync("x25519").publicKey) };
  const response = await context.request.post(`${team.url}/access`, { data, headers: { cookie: "user=alice" } });
  const { grant, node, endpoint } = await response.json();
  await context.exposeFunction("signInNode", (digest: number[]) =>
    sign(null, Buffer.from(digest), privateKey).toString("latin1"),
  );
  const tabs = [await visit(context, team), await visit(context, team)];
  for (const page of tabs)
    await page.evaluate(
      async ([grant, node, endpoint]) => {
        window.sign = (digest: Uint8Array) => signInNode([...digest]);
        window.app = await rust.App.open(new Uint8Array(grant), node, endpoint);
        void app.follow("chat");
      },
      [[...Buffer.from(grant, "hex")], node, endpoint],
    );
  await send(tabs[1], "follower");
  await send(tabs[0], "leader");
  await tabs[0].close();
  await send(tabs[1], "alone");
  await shows(tabs[1], "follower", "leader", "alone");
});

test("without Web Locks the newest tab leads, and the other follows", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  await context.addInitScript(() => delete Navigator.prototype.locks);
  const tabs = [await open(context, team), await open(context, team)];
  await send(tabs[0], "follower");
  await send(tabs[1], "leader");
  await tabs[1].close();
  await send(tabs[0], "alone");
  await shows(tabs[0], "follower", "leader", "alone");
});

test("after the database is deleted, a new connection follows no old leader", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const tabs = [await open(context, team), await open(context, team)];
  await send(tabs[1], "before");
  await tabs[1].evaluate(() => void indexedDB.deleteDatabase("remuda-rust"));
  for (const page of tabs) expect(await page.evaluate(() => ended)).toBe("store/evicted");
  for (const page of tabs) await start(page);
  await send(tabs[1], "after");
  for (const page of tabs) await shows(page, "before", "after");
});

test("tabs that ask their engines at the same time all get an answer", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const tabs = [await open(context, team), await open(context, team)];
  await hasStatus(tabs[0], "Open 0");
  for (let round = 0; round < 3; round++)
    expect(await Promise.all(tabs.map((page) => page.evaluate(() => app.askEngine())))).toEqual([true, true]);
});

test("a follower pages back, and dismisses a message that every tab lists", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const bobs = await (await team.join("bob")).messages("list");
  const tickets = await Promise.all(Array.from({ length: 200 }, (_, index) => bobs.append(`${index}`)));
  await Promise.all(tickets.map(({ durable }) => durable));
  team.rights.alice = { role: "viewer" };
  const leader = await open(context, team);
  const follower = await visit(context, team);
  const sockets = countSockets(follower);
  const openList = async () => {
    window.chat = await app.chat("list", 10);
  };
  const lastLine = (page: Page) => expect.poll(() => page.evaluate(() => chat.lines().at(-1)));
  await (await start(follower)).evaluate(openList);
  expect(await follower.evaluate(() => chat.earlier(300))).toBe(190);
  await leader.evaluate(openList);
  await follower.evaluate(() => chat.say("no"));
  for (const page of [leader, follower]) await lastLine(page).toBe("alice: no (provider/verb-denied)");
  await follower.evaluate(() => chat.dismiss());
  for (const page of [leader, follower]) await lastLine(page).toBe("bob: 199");
  expect(sockets.count).toBe(0);
});
