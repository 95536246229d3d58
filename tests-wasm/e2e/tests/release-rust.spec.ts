/** The database of each release's Rust crate opens whole with today's crate. */
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { startProvider } from "../release/cluster.js";
import { test } from "../release/deployment.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { team } from "../release/host.js";
import { interceptPolls } from "../release/network.js";
import { type RustExpected, RustPage, STORED, startRustServer } from "../release/rust.js";
import { hasLines, LAST, LINES, openGroup, REFUSED, TOPIC } from "../release/rust-chat.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";

/** How the crate's database holds each row with device keys or an access answer. */
function storedSecrets(page: Page): Promise<Record<string, string[]>> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await result(indexedDB.open("remuda-rust"));
    const meta = database.transaction("meta").objectStore("meta");
    const [names, rows] = await Promise.all([result(meta.getAllKeys()), result(meta.getAll())]);
    database.close();
    const secrets = {};
    rows.forEach((row, index) => {
      const [, kind] = /note\/v1\/(keys|answer)/.exec(new TextDecoder().decode(names[index])) ?? [];
      const isProtected = row.key?.extractable === false && !new TextDecoder().decode(row.sealed).includes("dataKeys");
      if (kind) secrets[kind] = [...(secrets[kind] ?? []), isProtected ? "protected" : "clear"];
    });
    return secrets;
  });
}

for (const release of releasesWith("rust")) {
  test(`${release}: a Rust page keeps its records and keys, and sends its appends once`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "rust");
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await deployment.host();
    await startRustServer(deployment);
    const alice = new RustPage(deployment.page, deployment.origin);

    const network = await interceptPolls(deployment.page, "down");
    await alice.connect("long-poll");
    expect(await storedSecrets(deployment.page)).toEqual({ answer: ["protected"], keys: ["protected"] });
    await alice.shows(STORED);
    expect(alice.keys).toEqual(readManifest<RustExpected>(from).expected);
    expect(await alice.unsent()).toBe(3);
    await network.end();

    await alice.connect("default");
    await alice.put("chat", "last");
    await alice.put("new", "last");
    await alice.shows([...STORED, "unanswered", "unsent", "last"]);
    expect(await alice.unsent()).toBe(0);

    const otherPage = await deployment.otherBrowser();
    const [signed, kept] = [await deployment.signed(otherPage), await deployment.kept(otherPage)];
    expect(await signed.chat(team("reader"), "last")).toEqual([
      ["mallory", STORED[0]],
      ["bob", STORED[1]],
      ...[STORED[2], "unanswered", "unsent", "last"].map((text) => ["alice", text]),
    ]);
    const records = await kept.records(team("reader"), "new", "last");
    expect(records.map((record) => record.at(-1))).toEqual(["in a new lane", "last"]);
  });
}

for (const release of releasesWith("rust-chat")) {
  const from = join(FIXTURES, release, "rust-chat");

  test(`${release}: a Rust page keeps its lists, and finishes only an interrupted sign-out`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    const { page, origin } = deployment;
    await deployment.host();
    await startRustServer(deployment);
    const alice = new RustPage(page, origin);
    const dave = new RustPage(page, origin, "dave");

    const network = await interceptPolls(page, "down");
    const stored = await alice.list("long-poll", LAST);
    await hasLines(stored, [...LINES.slice(-LAST), "alice: unsent (unsent)"]);
    expect(await stored.evaluate((it) => it.earlier(2))).toBe(2);
    await hasLines(stored, [...LINES.slice(1), "alice: unsent (unsent)"]);
    expect(await stored.evaluate((it) => it.skipped())).toEqual(["Erased"]);
    await hasLines(await new RustPage(page, origin, "reader").list("long-poll", 1), ["bob: 4", REFUSED]);
    await dave.connect("long-poll");
    expect(await dave.unsent()).toBe(0);
    await network.end();

    const chat = await alice.list("default", LAST);
    await chat.evaluate((it) => it.earlier(10));
    await chat.evaluate((it) => it.say("last"));
    await hasLines(chat, [...LINES, "alice: unsent", "alice: last"]);
  });

  test(`${release}: a Rust page keeps its topics, and sends its queued message once`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await startRustServer(deployment);
    const group = await openGroup(deployment, readManifest(from).provider);
    expect(await group.evaluate((it, count) => it.replay(count), TOPIC.length)).toEqual(TOPIC);
    expect(await group.evaluate((it) => it.unsent())).toEqual(["unsent"]);

    await startProvider(deployment, "--data", "provider");
    await group.evaluate((it) => it.put("last"));
    expect(await group.evaluate((it) => it.take(4))).toEqual([...TOPIC.slice(1), "unsent", "last"]);
  });
}

test("the clear keys of 0.7.0 are encrypted when another user connects", async ({ deploy }) => {
  const deployment = await deploy({ pages: PAGES, from: join(FIXTURES, "53d1fd2f/rust"), hasHost: true });
  const { page, origin } = deployment;
  await deployment.host();
  await startRustServer(deployment);
  await page.goto(`${origin}/rust/index.html`);
  expect(await storedSecrets(page)).toEqual({ answer: ["clear"], keys: ["clear"] });
  await new RustPage(page, origin, "bob").connect("default");
  expect(await storedSecrets(page)).toEqual({ answer: ["protected", "protected"], keys: ["protected"] });
});
