/** Two browsers compare their latest signed checkpoints. */
import type { Page } from "@playwright/test";
import { audit } from "remuda/verify";
import { FULL } from "../../support/machine.mjs";
import { expect, test } from "../support/app.js";
import { CLASSES, copyData } from "../support/auditing.js";

// biome-ignore lint/suspicious/noExplicitAny: globals of the test page
declare const app: any, user: any, reader: any, exchange: any, decided: string[];

async function join(page: Page, name: string, stream: number): Promise<Page> {
  await page.evaluate(
    async (options) => {
      const user = await app.open(options);
      const state = {
        get: (key: string) => sessionStorage.getItem(key),
        set: (key: string, value: string) => sessionStorage.setItem(key, value),
      };
      const exchange = app.monitor.checkpointExchange(user.client, { state });
      const decided: string[] = [];
      exchange.addEventListener("comparison", ({ detail }) => decided.push(detail.outcome));
      const reader = await user.follow([0], user.info.class === "fast" ? {} : { verification: "receipts" }).live();
      Object.assign(window, { user, exchange, reader, decided });
    },
    { name, stream },
  );
  return page;
}

const put = (page: Page, text: string): Promise<void> =>
  page.evaluate((text) => user.write(text).then(() => reader.sees(text)), text);
const latest = (page: Page): Promise<string> => page.evaluate(() => exchange.latest());
const compare = (page: Page, text: string) =>
  page.evaluate((text) => exchange.compare(text).catch(({ code }) => ({ thrown: code })), text);

for (const kind of CLASSES) {
  test(`checkpoints of a ${kind} stream agree until the provider forks`, async ({ site, browser }) => {
    test.skip(kind === "standard" && !FULL, "runs with --full");
    const [left, right] = [await site.stream("--class", kind), await site.stream("--class", kind)];
    const alice = await join(await site.tab(), "alice", 0);
    const bob = await browser.newPage();
    await bob.goto(alice.url());
    await join(bob, "bob", 0);
    await put(alice, "one");
    const early = await latest(alice);
    await put(bob, "two");
    expect(early.length).toBeLessThan(700);
    expect(await compare(bob, `Mine is:\n> ${early.replace(/.{72}/g, "$&\n> ")}`)).toMatchObject({
      outcome: "agree",
      evidence: null,
    });
    expect(await compare(bob, `${early.slice(0, -20)}AAAAAAAA${early.slice(-12)}`)).toEqual({
      thrown: "verify/signature",
    });
    expect(await compare(bob, early.slice(0, 100))).toEqual({ thrown: "client/invalid-argument" });

    const beforeReload = await latest(bob);
    await bob.reload();
    await join(bob, "bob", 0);
    expect(await latest(bob)).toBe(beforeReload);
    await bob.reload();
    await copyData(left, right);
    await join(bob, "bob", 1);
    for (const text of ["a1", "a2", "a3", "a4"]) await put(alice, text);
    await put(bob, "b1");
    // The client that is ahead decides at once. The other decides from the reply, or when it catches up.
    expect(await compare(bob, await latest(alice))).toMatchObject({ outcome: "behind" });
    const { outcome, evidence, reply, code } = await compare(alice, await latest(bob));
    expect(outcome).toBe("conflict");
    expect((await audit(evidence, { trust: { node: left.url } })).blame.contradictions).toEqual([
      { code, items: [0, 1] },
    ]);
    expect(await compare(bob, reply)).toMatchObject({ outcome: "conflict" });
    for (const text of ["b2", "b3", "b4"]) await put(bob, text);
    await expect.poll(() => bob.evaluate(() => decided)).toEqual(["conflict"]);
    await bob.close();
  });
}
