/** Each rule for tabs and connections, against each protocol, on `remuda-provider`. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { BrowserContext, JSHandle, Page } from "@playwright/test";
import { accessHandler, createStream, generateOwnerKeys } from "remuda/admin";
import { removeFiles } from "../support/device-faults.js";
import { Gateway } from "../support/gateway.js";
import { PLAIN } from "../support/hosted.js";
import { servePackage } from "../support/package.js";
import { expect, type Programs, TOKEN, test } from "../support/programs.js";
import { type Kit, PROTOCOLS, type Protocol, WORKERS } from "../support/protocols.js";
import { bearer, hostTopics } from "../support/topics-host.js";

const EXPIRED = "Bearer expired";

async function startSite(programs: Programs, context: BrowserContext, protocol: Protocol) {
  const gateway = await programs.own(new Gateway().listen());
  const script = async (path: string) => (WORKERS[path] ? { type: "text/javascript", text: WORKERS[path] } : null);
  const pages = await programs.own(servePackage(script));
  const provider = await hostTopics(programs, ["--feeds", "--bps", "--origin", pages.url, "--url", gateway.url]);
  gateway.providerPort = Number(new URL(provider.url).port);
  gateway.forwardsWebSockets = !protocol.isLongPoll;
  const owner = {
    node: gateway.url,
    token: TOKEN,
    keys: generateOwnerKeys(),
    ...PLAIN,
    state: join(programs.folder, "state"),
  };
  const access = accessHandler({
    stream: await createStream({ ...owner, name: "team" }),
    authorize: ({ headers }) =>
      headers.get("authorization") === EXPIRED ? null : { user: "alice", ttlMs: site.lifetimeMs },
  });
  await context.route("**/access", async (route, request) => {
    const init = { method: "POST", headers: request.headers(), body: request.postData() };
    const answer = await access(new Request(request.url(), init));
    await route.fulfill({ status: answer.status, contentType: "application/json", body: await answer.text() });
  });
  const publish = await protocol.serve?.(provider.url);
  let tabs = 0;
  let messages = 0;

  /** `variant` is appended to the name of the worker's script. `before` runs before the protocol opens. */
  async function openTab(variant = "", before?: (kit: JSHandle<Kit>, page: Page) => Promise<void>) {
    const page = await context.newPage();
    const user = { authorization: (): Promise<string> => bearer("alice", site.lifetimeMs) };
    await page.exposeFunction("authorization", () => user.authorization());
    await page.goto(pages.url);
    const makeKit = ([endpoint, isFirst, suffix]: readonly [string, boolean, string]): Kit => ({
      load: (entry) => import(`/pkg/dist/${entry}.js`),
      options: { endpoint, allowLoopback: true, authorization: Reflect.get(self, "authorization") },
      worker: (name) => () => new Worker(`/${name}${suffix}.js`, { type: "module" }),
      isFirst,
    });
    const kit = await page.evaluateHandle(makeKit, [gateway.url, tabs++ === 0, variant] as const);
    await before?.(kit, page);
    const opened = await kit.evaluateHandle(protocol.open);
    const log = await opened.evaluateHandle(({ clients, items }) => {
      const log = { texts: [] as string[], failures: [] as string[] };
      const note = ({ detail }: CustomEvent): number => log.failures.push((detail.failure ?? detail).meaning);
      for (const client of clients) client.addEventListener("failure", note);
      const read = async (): Promise<void> => {
        for await (const { payload, content } of items) log.texts.push(new TextDecoder().decode(payload ?? content));
      };
      // An HTTP 413 for a single topic is final, and ends the iterator.
      read().catch(({ message }) => log.failures.push(message));
      return log;
    });
    const texts = async (): Promise<string[]> => (await log.jsonValue()).texts;
    const sees = (text: string) => expect.poll(texts).toContain(text);
    return {
      page,
      user,
      opened,
      sees,
      failures: async (): Promise<string> => (await log.jsonValue()).failures.join("\n"),
      role: (): Promise<string> => opened.evaluate(({ clients }) => [...new Set(clients.map((it) => it.role))].join()),
      online: () => page.evaluate(() => dispatchEvent(new Event("online"))),
      /** Makes the protocol's call in this tab, and waits for its message. */
      async say(text: string): Promise<void> {
        const number = ++messages;
        await publish?.(Buffer.from(text), number);
        do {
          await opened.evaluate(({ call }, it) => call(new TextEncoder().encode(it.text), it.number), { text, number });
          await sleep(300);
        } while (protocol.isLossy && !(await texts()).includes(text));
        await sees(text);
      },
    };
  }

  const site = { gateway, protocol, openTab, lifetimeMs: 3_600_000 };
  return site;
}

type Site = Awaited<ReturnType<typeof startSite>>;

const givesWay = (authorization: () => Promise<string>) => async (site: Site) => {
  site.lifetimeMs = 10_000;
  const stale = await site.openTab();
  await stale.say("before");
  stale.user.authorization = authorization;
  // The first refusals of a changed token count as the server's fault.
  await sleep(site.lifetimeMs + 10_000);
  site.lifetimeMs = 3_600_000;
  const fresh = await site.openTab();
  await fresh.say("after");
  await expect.poll(() => Promise.all([stale.role(), fresh.role()])).toEqual(["follower", "owner"]);
  await stale.say("from the stale tab");
};

const RULES: Record<string, (site: Site) => Promise<void>> = {
  async "`online` in any tab ends the back-off"({ gateway, openTab }) {
    const tabs = [await openTab(), await openTab()];
    await tabs[0].say("before");
    gateway.refuse(503);
    // Without the events, the delays would reach half a minute.
    for (let round = 0; round < 24; round++) {
      await sleep(200);
      const before = gateway.paths.length;
      await tabs[round < 12 ? 1 : 0].online();
      await expect.poll(() => gateway.paths.length, { timeout: 4_000 }).toBeGreaterThan(before);
    }
    gateway.refuse(null);
    await tabs[0].say("after");
    expect(await tabs[0].role()).toBe("owner");
  },

  "a leader whose token has expired gives way": givesWay(async () => EXPIRED),

  "a leader whose token function fails gives way": givesWay(() => Promise.reject(new Error("signed out"))),

  async "a frozen leader gives way"({ openTab }) {
    const frozen = await openTab();
    const other = await openTab();
    await frozen.page.evaluate(() => document.dispatchEvent(new Event("freeze")));
    await expect.poll(other.role).toBe("owner");
    await other.say("meanwhile");
    await frozen.page.evaluate(() => document.dispatchEvent(new Event("resume")));
    await frozen.sees("meanwhile");
  },

  async "a call has the same effect in every tab"({ openTab }) {
    const tabs = [await openTab(), await openTab()];
    for (const tab of tabs) await tab.say(await tab.role());
    for (const tab of tabs) await Promise.all(["owner", "follower"].map(tab.sees));
  },

  async "a silent connection is replaced"({ gateway, protocol, openTab }) {
    const tab = await openTab();
    await tab.say("before");
    await sleep(2_000);
    await gateway.silence(protocol.route);
    const requests = (): number => gateway.paths.filter((path) => protocol.route.test(path)).length;
    const before = requests();
    await expect.poll(requests, { timeout: 1_000 * (protocol.silence + 10) }).toBeGreaterThan(before);
    await tab.say("after");
  },

  async "a proxy's refusal is reported with its cause in every tab"({ gateway, protocol, openTab }) {
    const tabs = [await openTab(), await openTab()];
    await tabs[0].say("before");
    gateway.refuse(413);
    for (const tab of tabs) await expect.poll(tab.failures).toMatch(protocol.refusal ?? /413/);
  },
};

for (const fault of ["throws", "unsupported"])
  test(`topics: a leader gives way only to a tab whose processor works (${fault})`, async ({ programs, context }) => {
    const { gateway, openTab } = await startSite(programs, context, PROTOCOLS.topics);
    const outdated = [await openTab(`-${fault}`), await openTab(`-${fault}`)];
    await outdated[0].opened.evaluate(({ call }) => call(new TextEncoder().encode("new format"), 0));
    await expect.poll(() => gateway.paths.join()).toContain("Publish");
    await sleep(5_000);
    expect(await outdated[0].role()).toBe("owner");
    const current = await openTab();
    await expect.poll(current.role).toBe("owner");
    for (const tab of [...outdated, current]) await tab.sees("new format");
    await outdated[0].say("after");
  });

test("a feed: every tab reports a 401, and its end", async ({ programs, context }) => {
  const { gateway, openTab } = await startSite(programs, context, PROTOCOLS["a feed"]);
  const tabs = [await openTab(), await openTab()];
  const unreachable = (): Promise<unknown[]> =>
    Promise.all(tabs.map(({ opened }) => opened.evaluate(({ clients }) => clients[0].status.unreachable)));
  gateway.refuse(401);
  for (const tab of tabs) await expect.poll(tab.failures).toMatch(/401.*`authorization`/);
  await expect.poll(unreachable).toEqual(tabs.map(() => expect.stringContaining("401")));
  gateway.refuse(null);
  await expect.poll(unreachable).toEqual([null, null]);
});

for (const [name, entry] of Object.entries({ "a feed": "watchtower", BPS: "bps" }))
  test(`${name}: a connected page opens its first after a deploy`, async ({ programs, context }) => {
    const { openTab } = await startSite(programs, context, PROTOCOLS[name]);
    const tab = await openTab("", async (kit, page) => {
      await kit.evaluateHandle(({ load }, it) => load(it), entry);
      await kit.evaluateHandle(PROTOCOLS["a stream"].open);
      await removeFiles(page);
    });
    await tab.say("after the deploy");
  });

test("BPS: a leader whose signer hangs gives way", async ({ programs, context }) => {
  const { openTab } = await startSite(programs, context, PROTOCOLS.BPS);
  await openTab("", (kit) =>
    kit.evaluate(async (it) => {
      const bps = await it.load("bps");
      const signer = () => new Promise(() => {});
      const openPublisher = async (options) =>
        bps.openPublisher({ ...options, key: { owner: await bps.ownerOf(options.key), signer } });
      it.load = async () => ({ ...bps, openPublisher });
    }),
  );
  const { opened, say } = await openTab();
  await expect.poll(() => opened.evaluate(({ clients }) => clients[0].role), { timeout: 90_000 }).toBe("owner");
  await say("signed by the second tab");
});

for (const [name, protocol] of Object.entries(PROTOCOLS))
  for (const [rule, check] of Object.entries(RULES))
    test(`${name}: ${rule}`, async ({ programs, context }) => {
      await check(await startSite(programs, context, protocol));
    });
