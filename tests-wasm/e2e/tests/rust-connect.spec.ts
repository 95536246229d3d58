/** `remuda::connect` in Chromium, through the pages of `tests-wasm/rust-app`. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { connect, type Remuda } from "remuda";
import { recoverStream } from "remuda/admin";
import { uncheckedGrant } from "../../support/unchecked-grant.mjs";
import { put, startHosted } from "../support/hosted.js";
import { expect, type Programs, test } from "../support/programs.js";
import {
  APP,
  devices,
  history,
  interceptSockets,
  load,
  PRIVATE,
  records,
  shows,
  start,
  type Team,
  visit,
} from "../support/rust-app.js";

/** A member whose client neither signs nor checks, so it can append any bytes. */
async function tamperer(programs: Programs, team: Team): Promise<Remuda> {
  const { context, streamId, nodes, endpoints, grant, key, dataKeys } = (await team.join("mallory")).setup.options;
  const options = {
    context,
    streamId,
    grant: uncheckedGrant(grant, team.owner.keys),
    dataKeys,
    node: nodes,
    endpoint: endpoints,
    signer: key,
  };
  return programs.own(connect({ ...options, class: "standard", allowLoopback: true, laneNames: true }));
}

async function recover(team: Team): Promise<void> {
  team.admin = (await recoverStream({ ...team.owner, confirm: () => true })).stream;
}

/** Release 0.7.0 deleted the shared keys at any user's sign-out. */
function loseDeviceKeys(page: Page): Promise<void> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await result(indexedDB.open("remuda-rust"));
    const meta = database.transaction("meta", "readwrite").objectStore("meta");
    const keys = (await result(meta.getAllKeys())).filter((key) => typeof key !== "string") as ArrayBuffer[];
    await result(meta.delete(keys.find((key) => new TextDecoder().decode(key).endsWith("/keys")) as ArrayBuffer));
    database.close();
  });
}

function countRows(page: Page): Promise<number> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await result(indexedDB.open("remuda-rust"));
    // Tombstones have text keys, which sort before these.
    const binary = IDBKeyRange.lowerBound(new Uint8Array(0));
    let rows = 0;
    for (const name of database.objectStoreNames)
      rows += await result(database.transaction(name).objectStore(name).count(binary));
    return rows;
  });
}

test("the released example keeps its records across a reload of an encrypted stream", async ({ page, programs }) => {
  const { url } = await programs.dev("--pages", APP, "--encrypted");
  for (const count of [1, 2]) {
    await load(page, url);
    await page.evaluate(() => void rust.start(location.origin));
    await shows(page, ...Array(count).fill("Verified: Hello from Rust"));
  }
});

test("`subscribe` leaves out unsigned, forged, repeated and revoked records", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const lane = "greetings";
  const bob = await team.join("bob");
  await put(bob, "hello", lane);
  await put(await programs.own(team.admin.connect()), "welcome", lane);
  // Bob signs a record that Mallory appends after his removal.
  await team.host.end();
  const { entry } = await bob.append({ lane, payload: "late" });
  const [late] = await bob.worker.send("outbox", [entry - 1n, 1]);
  await bob.close({ discard: true });
  await team.host.start();
  await team.admin.removeMember("bob");
  const mallory = await tamperer(programs, team);
  const [first, second] = await records(mallory, lane);
  for (const { payload, messageId } of [{ payload: "plain" }, { payload: first.payload }, second, late])
    await (await mallory.append({ lane, payload, messageId })).durable;

  const page = await visit(context, team);
  await page.evaluate(() => void rust.start("/access"));
  await shows(page, ...["hello", "welcome", "Hello from Rust"].map((text) => `Verified: ${text}`));
  await load(page, team.url);
  await page.evaluate(() => void rust.startWithAuthors("/access"));
  const refused = ["forged: hello", "repeated: welcome", "removed: late"];
  const all = [
    "bob: hello",
    "owner: welcome",
    "unsigned: plain",
    ...refused,
    ...Array(2).fill("alice: Hello from Rust"),
  ];
  await shows(page, ...all);
  expect(await history(team, lane)).toEqual(all);
});

test("a browser is one device until a sign-out, which leaves nothing in any tab", { tag: "@quick" }, async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, PRIVATE);
  const keys = devices(context);
  const tabs = [await visit(context, team), await visit(context, team)];
  await Promise.all(tabs.map((tab) => start(tab)));
  const page = await start(await load(tabs[1], team.url));
  await page.evaluate(() => app.put("chat", "sent"));
  expect(keys.size).toBe(1);

  await team.host.end();
  await page.evaluate(() => app.queue("chat", "unsent"));
  expect(await page.evaluate(() => app.unsent())).toBe(1);
  await tabs[0].evaluate(() => app.signOut());
  expect(await page.evaluate(() => ended)).toBe("client/signed-out");
  expect(await page.evaluate(() => app.queue("other", "late").catch(String))).toBe("client/signed-out");
  expect(await countRows(page)).toBe(0);

  await team.host.start();
  await start(page);
  await page.evaluate(() => app.put("chat", "back"));
  await shows(page, "sent", "back");
  expect(keys.size).toBe(2);
});

test("a sign-out needs no connection, and spares another user's unsent appends", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  await context.route("**/cbqs", (route) => route.abort());
  for (const user of ["alice", "bob"]) {
    const page = await start(await visit(context, team, user), true);
    await page.evaluate((user) => app.queue("chat", `by ${user}`), user);
    await page.close();
  }
  await context.unroute("**/cbqs");
  await (await visit(context, team)).evaluate(() => rust.signOut("bob"));
  for (const user of ["alice", "bob"])
    await (await start(await visit(context, team, user))).evaluate(() => app.put("chat", "back"));
  expect(await history(team)).toEqual(["alice: by alice", "alice: back", "bob: back"]);
});

for (const kind of ["standard", "fast"]) {
  test(`${kind}: after a restore, an open page follows the successor in order`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const data = join(programs.folder, "data");
    const page = await start(await visit(context, team));
    await page.evaluate(() => app.put("chat", "kept"));
    await team.host.end();
    cpSync(data, `${data}.backup`, { recursive: true });
    await team.host.start();
    await page.evaluate(() => app.put("new", "lost"));
    await team.host.end();
    await context.setOffline(true);
    await page.evaluate(() => Promise.all([app.queue("chat", "1"), app.queue("chat", "2"), app.queue("new", "3")]));
    rmSync(data, { recursive: true });
    cpSync(`${data}.backup`, data, { recursive: true });
    await team.host.start();
    await recover(team);
    await context.setOffline(false);
    expect(await page.evaluate(() => ended)).toBe("client/stream-changed");

    await start(page);
    await page.evaluate(() => app.put("chat", "4"));
    await shows(page, "kept", "1", "2", "4");
    await expect.poll(() => page.evaluate(() => app.unsent())).toBe(0);
    expect(await history(team)).toEqual(["alice: kept", "alice: 1", "alice: 2", "alice: 4"]);
    expect(await history(team, "new")).toEqual(["alice: 3"]);
  });

  test(`${kind}: an append whose answer was lost arrives once, after two recoveries`, async ({ context, programs }) => {
    const team = await startHosted(programs, { ...PRIVATE, class: kind });
    const before = await visit(context, team);
    const network = await interceptSockets(before);
    await start(await load(before, team.url));
    await before.evaluate(() => app.put("chat", "first"));
    network.down = false;
    await before.evaluate(() => app.queue("chat", "unanswered"));
    await expect.poll(() => history(team)).toContain("alice: unanswered");
    network.up = false;
    await before.evaluate(() => Promise.all([app.queue("chat", "unsent"), app.queue("new", "dropped")]));
    await expect.poll(() => network.dropped).toBeGreaterThan(0);
    expect(await before.evaluate(() => app.unsent())).toBe(3);
    await before.close();
    await put(await team.join("bob"), "between");
    await recover(team);
    await recover(team);

    const after = await start(await visit(context, team));
    await after.evaluate(() => app.put("chat", "last"));
    await expect.poll(() => after.evaluate(() => app.unsent())).toBe(0);
    expect(await history(team)).toEqual([
      "alice: first",
      "alice: unanswered",
      "bob: between",
      "alice: unsent",
      "alice: last",
    ]);
    expect(await history(team, "new")).toEqual(["alice: dropped"]);
  });
}

test("no append moves without the owner's signature", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const before = await start(await visit(context, team));
  await team.host.end();
  await before.evaluate(() => app.queue("chat", "unsent"));
  await before.close();
  await team.host.start();
  await recover(team);

  const page = await visit(context, team);
  await page.route("**/access", async (route) => {
    const json = await (await route.fetch()).json();
    json.redirection.issuedAtMs += 1;
    await route.fulfill({ json });
  });
  await (await start(page)).evaluate(() => app.put("chat", "new"));
  await shows(page, "new");
  expect(await page.evaluate(() => app.unsent())).toBe(1);
  await shows(await start(await visit(context, team)), "new", "unsent");
});

test("an unsent append creates its lane, although the next page never names it", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  await context.route("**/cbqs", (route) => route.abort());
  const before = await start(await visit(context, team), true);
  await before.evaluate(() => app.queue("new", "unsent"));
  await before.close();
  await context.unroute("**/cbqs");

  const after = await start(await visit(context, team));
  await expect.poll(() => after.evaluate(() => app.unsent())).toBe(0);
  expect(await history(team, "new")).toEqual(["alice: unsent"]);
});

test("the appends of an earlier key are read once after a revocation", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const before = await visit(context, team);
  const network = await interceptSockets(before);
  await start(await load(before, team.url));
  await before.evaluate(() => Promise.all([app.put("chat", "first"), app.put("other", "first")]));
  network.down = false;
  await before.evaluate(() => app.queue("chat", "unanswered"));
  await expect.poll(() => history(team)).toContain("alice: unanswered");
  network.up = false;
  await before.evaluate(() => Promise.all([app.queue("chat", "unsent"), app.queue("other", "dropped")]));
  await expect.poll(() => network.dropped).toBeGreaterThan(0);
  await before.close();
  const after = await visit(context, team);
  await loseDeviceKeys(after);
  await team.admin.revokeGrants();

  await (await start(after)).evaluate(() => app.put("chat", "last"));
  await shows(after, "first", "unanswered", "unsent", "last");
  await expect.poll(() => after.evaluate(() => app.unsent())).toBe(0);
  expect(await history(team, "other")).toEqual(["alice: first", "alice: dropped"]);
});

test("a deleted stream ends every wait", async ({ context, programs }) => {
  const team = await startHosted(programs, PRIVATE);
  const page = await start(await visit(context, team));
  await page.evaluate(() => app.put("chat", "first"));
  await team.admin.deleteStream();
  expect(await page.evaluate(() => rust.App.connect(false).catch(String))).toBe("client/stream-deleted");
  expect(await page.evaluate(() => app.put("chat", "late").catch(String))).toBe("client/stream-deleted");
  expect(await page.evaluate(() => ended)).toBe("client/stream-deleted");
});
