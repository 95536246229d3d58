/** A page recovers without a reload from a lost database, a deploy, a dialog, a wrong clock and changed rights. */
import type { BrowserContext, Dialog, Page } from "@playwright/test";
import { connect } from "remuda";
import { FULL } from "../../support/machine.mjs";
import { freezeAndResume, loseStorage, removeFiles, type StorageFault, setClock } from "../support/device-faults.js";
import { follow, put, refusal, startHosted } from "../support/hosted.js";
import { expect, PRODUCTION, type Programs, test } from "../support/programs.js";

const KIND = { class: "standard", encrypted: true };
const HOUR_MS = 3_600_000;

async function tab(context: BrowserContext, url: string): Promise<Page> {
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async () => {
    window.client = await app.remuda.connect("/access", { token: "alice" });
    window.failures = [];
    client.addEventListener("failure", ({ detail }) => failures.push(detail.failure));
  });
  return page;
}

/** Appends all texts at once. Resolves to the outcome of each. */
function write(page: Page, texts: string[], lane = "chat"): Promise<string[]> {
  return page.evaluate(
    ({ texts, lane }) =>
      Promise.all(texts.map((payload) => app.outcome(client.append({ lane, payload }).then((it) => it.durable)))),
    { texts, lane },
  );
}

/** Restarts the provider on the same address with another clock. */
async function setProviderClock(programs: Programs, team, aheadMs: number): Promise<void> {
  const { host } = new URL(team.host.url);
  await team.host.end();
  const flags = ["--data", "data", "--listen", host, "--origin", team.url, "--clock-ahead-ms", String(aheadMs)];
  team.host = await programs.start([PRODUCTION, ...flags]);
}

const FAULTS: StorageFault[] = FULL ? ["throws", "closes", "aborts", "hangs", "hides-commits"] : ["throws"];

for (const fault of FAULTS) {
  test(`appends are stored once and in order when the database connection ${fault}`, async ({ context, programs }) => {
    const team = await startHosted(programs, KIND);
    const page = await tab(context, team.url);
    await page.evaluate(() => {
      window.seen = [];
      void (async () => {
        for await (const item of client.subscribe({ lanes: ["chat"] }))
          if (item.record === "application") seen.push(new TextDecoder().decode(item.payload));
      })();
    });
    await write(page, ["one"]);
    await loseStorage(page, fault);
    expect(await write(page, ["two", "three"])).toEqual(["ok", "ok"]);
    await write(page, ["four"]);
    await expect.poll(() => page.evaluate(() => seen)).toEqual(["one", "two", "three", "four"]);
  });
}

test("calls fail while the database does not open, and work once it does", async ({ context, programs }) => {
  test.skip(!FULL, "waits for the time limit");
  const page = await tab(context, (await startHosted(programs, KIND)).url);
  await write(page, ["one"]);
  const silent = `{ const { open } = IDBFactory.prototype; IDBFactory.prototype.open = function (...args) {
    const request = open.apply(this, args);
    request.addEventListener("success", (event) => { event.stopImmediatePropagation(); request.result.close(); });
    return request;
  }; }`;
  await page.route(/worker.*\.js$/, async (route) =>
    route.fulfill({ contentType: "text/javascript", body: silent + (await (await route.fetch()).text()) }),
  );
  await freezeAndResume(page);
  expect(await Promise.all([write(page, ["two"]), page.evaluate(() => app.outcome(client.usage()))])).toEqual([
    ["store/unavailable"],
    "store/unavailable",
  ]);
  await page.unrouteAll();
  await expect.poll(() => write(page, ["three"])).toEqual(["ok"]);
});

test("a page resumes, connects and signs out after a deploy has removed its files", async ({ context, programs }) => {
  const page = await tab(context, (await startHosted(programs, KIND)).url);
  await write(page, ["before"]);
  await removeFiles(page);
  await freezeAndResume(page);
  expect(await write(page, ["after"])).toEqual(["ok"]);
  expect(await page.evaluate(() => app.outcome(app.remuda.connect("/access", { token: "alice" })))).toBe("ok");
  expect(await page.evaluate(() => app.outcome(app.remuda.signOut()))).toBe("ok");
});

test("a start that lacked its files works once they are back", async ({ page, programs }) => {
  test.skip(!FULL, "starts four times");
  await page.goto(`${(await startHosted(programs, KIND)).url}/app.html`);
  const start = (): Promise<string> =>
    page.evaluate(() => app.outcome(app.remuda.connect("/access", { token: "alice" })));
  for (const [files, code] of [
    [/\.wasm$/, "client/wasm-missing"],
    [/worker.*\.js$/, "client/no-worker"],
  ]) {
    await page.reload();
    await page.route(files, (route) => route.fulfill({ status: 404 }));
    expect(await start()).toBe(code);
    await page.unroute(files);
    expect(await start()).toBe("ok");
  }
});

test("a tab renews its grant while the owner's tab shows a dialog", async ({ context, programs }) => {
  test.skip(!FULL, "waits for the owner to step down");
  const team = await startHosted(programs, KIND);
  const [owner, other] = [await tab(context, team.url), await tab(context, team.url)];
  await write(other, ["one"]);
  const shown: Promise<Dialog> = owner.waitForEvent("dialog");
  await owner.evaluate(() => void setTimeout(() => confirm("Delete this?")));
  const dialog = await shown;
  await team.admin.revokeGrants();
  expect(await write(other, ["two"])).toEqual(["ok"]);
  await dialog.dismiss();
  expect(await write(owner, ["three"])).toEqual(["ok"]);
});

test("a device's clock is learned again after each step, and named when it is days off", async ({
  context,
  programs,
}) => {
  const page = await tab(context, (await startHosted(programs, KIND)).url);
  await write(page, ["first"]);
  const errorMs = async (aheadMs: number): Promise<number> =>
    Math.abs(aheadMs + (await page.evaluate(() => client.status.clockOffsetMs)));
  for (const aheadMs of [HOUR_MS / 6, -HOUR_MS]) {
    await setClock(page, aheadMs);
    // The client has not noticed the step yet.
    expect(await write(page, ["at once"])).toEqual(["ok"]);
    await expect.poll(() => errorMs(aheadMs)).toBeLessThan(20_000);
  }
  await setClock(page, 72 * HOUR_MS);
  await expect.poll(() => page.evaluate(() => failures.map(({ code }) => code))).toContain("client/clock");
  const waiting = write(page, ["meanwhile"]);
  await setClock(page, 0);
  expect(await waiting).toEqual(["ok"]);
  await expect.poll(() => errorMs(0)).toBeLessThan(20_000);
});

for (const aheadMs of FULL ? [48 * HOUR_MS, 3 * HOUR_MS] : [3 * HOUR_MS]) {
  test(`clients resume after the provider's clock was ${aheadMs / HOUR_MS} hours ahead`, async ({ programs }) => {
    const team = await startHosted(programs, KIND);
    // The first client renews its grant, and the second has only one.
    const renewing = await team.join("alice");
    const { context, streamId, nodes, endpoints, grant, key, dataKeys } = renewing.setup.options;
    const fixed = { context, streamId, node: nodes, endpoint: endpoints, grant, signer: key, dataKeys };
    const clients = [renewing, await programs.own(connect({ ...fixed, allowLoopback: true, laneNames: true }))];
    const messages = clients.map((client) => {
      const meanings: string[] = [];
      client.addEventListener("failure", ({ detail }) => meanings.push(detail.failure.meaning));
      return meanings;
    });
    for (const client of clients) await put(client, "before");
    await setProviderClock(programs, team, aheadMs);
    for (const meanings of messages) await expect.poll(() => meanings.join()).toContain("Correct the clock");
    const waiting = clients.map((client) => refusal(put(client, "meanwhile")));
    await setProviderClock(programs, team, 0);
    for (const client of clients) client.online(true);
    expect(await Promise.all(waiting)).toEqual(["accepted", "accepted"]);
  });
}

test("new rights reach every tab, by a refusal or by renew()", async ({ context, programs }) => {
  const team = await startHosted(programs, KIND);
  team.rights.alice = { lanes: ["chat"] };
  const [owner, other] = [await tab(context, team.url), await tab(context, team.url)];
  const { requests } = team;
  expect(await write(other, ["a", "b"], "private")).toEqual(Array(2).fill("provider/lane-scope-denied"));
  expect(team.requests).toBe(requests + 1);

  team.rights.alice = { lanes: ["chat", "private"] };
  expect(await write(other, ["invited"], "private")).toEqual(["ok"]);

  team.rights.alice = { lanes: ["private"] };
  await other.evaluate(() => client.renew());
  expect(await write(owner, ["removed"])).toEqual(["provider/lane-scope-denied"]);
  await owner.close();
  expect(await write(other, ["removed"])).toEqual(["provider/lane-scope-denied"]);
  const { texts } = follow(await team.join("bob"), "private");
  await expect.poll(() => texts).toEqual(["invited"]);
});
