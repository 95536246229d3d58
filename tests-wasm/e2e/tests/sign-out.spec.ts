/** A sign-out is a stored fact in a real IndexedDB, for the package and for the crate. */
import type { BrowserContext, Page } from "@playwright/test";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { devices, history, PRIVATE, start, visit } from "../support/rust-app.js";

/** The page hears of no sign-out, as if it had just woken. */
function deafen(): void {
  window.BroadcastChannel = class extends BroadcastChannel {
    constructor(name: string) {
      super(name.includes("sign-out") ? "nobody" : name);
    }
  };
}

/** The page's next opening of a database never ends, as if it had frozen. */
function stopStorage(): void {
  indexedDB.open = () => new EventTarget() as IDBOpenDBRequest;
  IDBDatabase.prototype.transaction = () => {
    throw new Error("frozen");
  };
}

/** Counts the rows of users. Tombstones and sessions name nobody. */
function countRows(page: Page): Promise<number> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const keys: IDBValidKey[] = [];
    for (const { name = "" } of await indexedDB.databases()) {
      const database = await result(indexedDB.open(name));
      for (const store of database.objectStoreNames)
        keys.push(...(await result(database.transaction(store).objectStore(store).getAllKeys())));
      database.close();
    }
    return keys.filter((key) => typeof key !== "string" || !/^(ended\/|leftovers\/|session:|wrapping$)/.test(key))
      .length;
  });
}

async function packageTab(context: BrowserContext, url: string, prepare?: () => void): Promise<Page> {
  await context.addCookies([{ name: "user", value: "alice", url }]);
  const page = await context.newPage();
  if (prepare) await page.addInitScript(prepare);
  await page.goto(`${url}/app.html`);
  return page;
}

test("package: the databases refuse a tab that has heard nothing, and no WebAssembly is needed", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, PRIVATE);
  const deaf = await packageTab(context, team.url, deafen);
  await deaf.evaluate(async () => {
    window.client = await app.remuda.connect("/access");
    await (await client.append({ lane: "chat", payload: "sent" })).durable;
    Storage.prototype.getItem = () => null;
  });
  const other = await packageTab(context, team.url);
  await other.route("**/*.wasm", () => undefined);
  expect(await countRows(other)).toBeGreaterThan(0);
  await other.evaluate(() => app.remuda.signOut());
  expect(await countRows(other)).toBe(0);

  const codes = await deaf.evaluate(() => {
    const writes = [client.session.table("lane").put("late", {}), client.session.table("lane").add("later", {})];
    return Promise.all([...writes, client.append({ lane: "chat", payload: "late" })].map(app.outcome));
  });
  expect(codes.slice(0, 2)).toEqual(["client/signed-out", "client/signed-out"]);
  await expect.poll(() => deaf.evaluate(() => client.status.halted?.code)).toBe("client/signed-out");
  expect(await countRows(other)).toBe(0);
});

test("crate: the database refuses a tab that has heard nothing, which cannot end the next session", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, PRIVATE);
  const [deaf, other] = [await visit(context, team), await visit(context, team)];
  await deaf.evaluate(deafen);
  await (await start(deaf)).evaluate(() => app.put("chat", "sent"));
  await other.evaluate(() => rust.signOut("alice"));
  expect(await deaf.evaluate(() => app.queue("chat", "late").catch(() => "refused"))).toBe("refused");
  expect(await countRows(other)).toBe(0);

  await start(other);
  await team.host.end();
  await other.evaluate(() => app.queue("chat", "unsent"));
  await deaf.evaluate(() => app.signOut());
  expect(await other.evaluate(() => app.unsent())).toBe(1);
});

test("crate: a start that waits for its answer during a sign-out stores nothing", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const [starting, other] = [await visit(context, team), await visit(context, team)];
  await starting.evaluate(deafen);
  await starting.route("**/access", async (route) => {
    await other.evaluate(() => rust.signOut("alice"));
    await route.fallback();
  });
  expect(await starting.evaluate(() => rust.App.connect(false).catch(String))).toBe("client/signed-out");
  expect(await countRows(other)).toBe(0);
});

test("crate: the next start finishes an interrupted sign-out", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const keys = devices(context);
  await context.route("**/cbqs", (route) => route.abort());
  const page = await start(await visit(context, team), true);
  await page.evaluate(() => app.queue("chat", "private"));
  await page.evaluate(stopStorage);
  await page.evaluate(() => void app.signOut().catch(String));
  await page.close();
  await context.unroute("**/cbqs");
  await (await start(await visit(context, team))).evaluate(() => app.put("chat", "later"));
  expect([await history(team), keys.size]).toEqual([["alice: later"], 2]);
});

test("crate: the device's keys go with their last user, and stay for one who is starting", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, PRIVATE);
  const keys = devices(context);
  const alice = await start(await visit(context, team, "alice"));
  const bob = await visit(context, team, "bob");
  const signOutAlice = async (route): Promise<void> => {
    await alice.evaluate(() => app.signOut());
    await route.fallback();
  };
  await bob.route("**/access", signOutAlice, { times: 1 });
  await start(bob);
  await (await start(await visit(context, team, "alice"))).evaluate(() => app.signOut());
  await (await start(await visit(context, team, "bob"))).evaluate(() => app.signOut());
  expect([keys.size, await countRows(bob)]).toEqual([1, 0]);
});
