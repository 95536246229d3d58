/** `connect(url)`, `remuda/admin` and custom readers in a browser. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { BrowserContext } from "@playwright/test";
import { createStream } from "remuda/admin";
import sirv from "sirv";
import { follow, put, refusal, startHosted } from "../support/hosted.js";
import { PAGES } from "../support/pages.js";
import { freePort } from "../support/ports.js";
import { expect, test } from "../support/programs.js";
import { ROOT } from "../support/root.js";

const KIND = { class: "standard", encrypted: true };

async function tab(context: BrowserContext, url: string, user?: string) {
  if (user) await context.addCookies([{ name: "user", value: user, url }]);
  const page = await context.newPage();
  await page.goto(`${url}/app.html`);
  await page.evaluate(async () => {
    window.client = await app.remuda.connect("/access");
    window.failures = [];
    client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.code));
  });
  return page;
}

test("an offline start appends to new lanes, which arrive after a reload and a key rotation", {
  tag: "@quick",
}, async ({ context, programs }) => {
  const team = await startHosted(programs, KIND);
  await (await tab(context, team.url, "alice")).close();
  await team.admin.revokeGrants();
  await team.host.end();
  team.portal = 200;
  const offline = await tab(context, team.url);
  await offline.evaluate(() =>
    Promise.all(["one", "two"].map((payload) => client.append({ lane: "new", payload }))).then(() => {}),
  );
  await offline.close();
  await team.host.start();
  team.portal = 0;
  await tab(context, team.url);
  const follower = await tab(context, team.url);
  await follower.evaluate(async () => void (await (await client.append({ lane: "other", payload: "three" })).durable));
  const bob = await team.join("bob");
  const [first, second] = [follow(bob, "new"), follow(bob, "other")];
  await expect.poll(() => [...first.texts, ...second.texts]).toEqual(["one", "two", "three"]);
});

test("the browser's dialog asks about offline changes of another sign-in", async ({ context, programs }) => {
  const team = await startHosted(programs, KIND);
  team.rights.alice = { sessionId: "first" };
  await context.addCookies([{ name: "user", value: "alice", url: team.url, httpOnly: true }]);
  await (await tab(context, team.url)).close();
  team.portal = 503;
  const page = await tab(context, team.url);
  await page.evaluate(async () => void (await client.append({ lane: "chat", payload: "offline" })));
  const questions: string[] = [];
  page.on("dialog", async (dialog) => {
    questions.push(dialog.message());
    // The dialog blocks the page for longer than the worker waits for a silent one.
    await sleep(12_000);
    await dialog.accept();
  });
  team.rights.alice = { sessionId: "second" };
  team.portal = 0;
  const bob = await team.join("bob");
  await put(bob, "first");
  const { texts } = follow(bob, "chat", { from: "start" });
  await expect.poll(() => texts, { timeout: 60_000 }).toContain("offline");
  expect(questions).toEqual([expect.stringContaining("1 message or file")]);
});

test("a changed cookie never sends one user's append as another, and signing out forgets the access", async ({
  context,
  programs,
}) => {
  const team = await startHosted(programs, KIND);
  const alice = await tab(context, team.url, "alice");
  team.portal = 503;
  await team.admin.revokeGrants();
  await alice.evaluate(async () => void (await client.append({ lane: "chat", payload: "from alice" })));
  await context.addCookies([{ name: "user", value: "bob", url: team.url }]);
  // A request with the old cookie may still be on its way.
  const { requests } = team;
  await expect.poll(() => team.requests).toBeGreaterThan(requests);
  team.portal = 0;
  await expect.poll(() => alice.evaluate(() => client.status.halted?.code)).toBe("client/user-changed");
  const bob = await tab(context, team.url);
  await bob.evaluate(async () => void (await (await client.append({ lane: "chat", payload: "from bob" })).durable));
  await bob.evaluate(() => app.remuda.signOut());
  await expect.poll(() => bob.evaluate(() => client.status.halted?.code)).toBe("client/signed-out");
  team.portal = 503;
  expect(await bob.evaluate(() => app.outcome(app.remuda.connect("/access")))).toBe("client/access-unreachable");
  team.portal = 0;
  await tab(context, team.url, "alice");
  const { texts } = follow(await team.join("carol"));
  await expect.poll(() => texts).toEqual(["from bob", "from alice"]);
});

test("unsent appends of a replaced stream are reported and stay readable", async ({ context, programs }) => {
  const team = await startHosted(programs);
  const before = await tab(context, team.url, "alice");
  await team.host.end();
  await before.evaluate(async () => void (await client.append({ lane: "chat", payload: "unsent" })));
  await before.close();
  await team.host.start();
  team.admin = await createStream({ ...team.owner, name: "next" });
  const page = await tab(context, team.url);
  await expect.poll(() => page.evaluate(() => failures)).toContain("client/stream-changed");
  const unsent = await page.evaluate(async () => {
    const previous = await app.remuda.connect("/access", { offline: "previous" });
    return (await Array.fromAsync(previous.outbox())).map(({ payload }) => new TextDecoder().decode(payload));
  });
  expect(unsent).toEqual(["unsent"]);
});

test("an owner manages an encrypted stream from a page, on `remuda dev`", async ({ page, programs }) => {
  await page.goto(`${(await programs.dev("--pages", PAGES)).url}/app.html`);
  const result = await page.evaluate(async () => {
    const options = { node: "/", keys: app.admin.generateOwnerKeys(), name: "team", encrypted: true, state: "team" };
    const stream = await app.admin.createStream(options);
    await stream.addMember({ user: "bob", memberKey: (await app.remuda.memberKey()).publicKey });
    await stream.removeMember("bob");
    return [
      String((await stream.read()).stream.encryptionGeneration),
      await (await app.admin.openStream(options)).members(),
    ];
  });
  expect(result).toEqual(["1", [{ user: "bob", memberKeys: [], isRemoved: true }]]);
});

test("an application supplies its own chain and Watchtower readers", async ({ page, provide }) => {
  const provider = await provide({ writer: 0, pages: PAGES, more: ["--feed-backlog", "3"] });
  await page.goto(`${provider.url}/app.html`);
  const result = await page.evaluate(async () => {
    const failures = [];
    const failingOnce = (read) => {
      let calls = 0;
      return (query) => (calls++ === 0 ? Promise.reject(new Error("node is down")) : read(query));
    };
    const readChain = failingOnce(async ({ streamId, block }) =>
      (await fetch(`/cbqs/broker-state?stream=${streamId}${block ? `&block=${block.hash}` : ""}`)).arrayBuffer(),
    );
    const client = await app.remuda.connect("/", {
      readChain: (query) => app.until(() => window.isListening).then(() => readChain(query)),
    });
    client.addEventListener("failure", ({ detail }) => failures.push(detail.failure.meaning));
    window.isListening = true;
    await (await client.append({ lane: "chat", payload: "hello" })).durable;
    const { streamId: stream } = await (await fetch("/demo/watchtower")).json();
    const read = failingOnce(async ({ method, body }) => {
      const response = await fetch(`/watchtower/${stream}/${method}`, {
        method: "POST",
        headers: { "content-type": "application/cbor" },
        body,
      });
      return { body: await response.arrayBuffer() };
    });
    const feed = await app.watchtower.openFeed({ stream, read });
    await app.until(async () => (await feed.read(0, 1 << 20)).length === 3);
    return failures;
  });
  expect(result[0]).toContain("`readChain`: Error: node is down");
});

test("an append waits for the key that a slow renewal brings", async ({ programs }) => {
  const team = await startHosted(programs, KIND);
  let [renewal, requests, release] = [Promise.resolve(), 0, () => {}];
  const token = async () => {
    requests += 1;
    await renewal;
    return "alice";
  };
  const alice = await team.join("alice", { token });
  await put(alice, "before");
  renewal = new Promise((resolve) => (release = resolve));
  requests = 0;
  await team.admin.removeMember("bob", { force: true });
  await expect.poll(() => requests).toBeGreaterThan(0);

  const during = put(alice, "during");
  expect(await Promise.race([during, sleep(1_000, "waiting")])).toBe("waiting");
  release();
  expect(await during).toMatchObject({ durable: true });
  const stored = [];
  for await (const item of alice.subscribe({ lanes: ["chat"], from: "start" })) {
    if (item.record !== "application") continue;
    if (stored.push([new TextDecoder().decode(item.payload), item.encryptionGeneration]) === 2) break;
  }
  expect(stored).toEqual([
    ["before", 0n],
    ["during", 1n],
  ]);
});

test("the manual's recipe loads the package from another origin, under Trusted Types", async ({ page, programs }) => {
  const team = await startHosted(programs);
  const files = sirv(join(ROOT, "pkg"), {
    dev: true,
    setHeaders: (it) => it.setHeader("access-control-allow-origin", "*"),
  });
  const port = await freePort();
  const cdn = createServer(files).listen(port, "127.0.0.1");
  programs.cleanups.push(() => cdn.close().closeAllConnections());
  const manual = readFileSync(join(ROOT, "pkg/docs/start/install.md"), "utf8");
  const recipe = /const dist = [^`]*`[\s\S]*?(?=```)/
    .exec(manual)[0]
    .replace("https://cdn.example/remuda", `http://127.0.0.1:${port}`);
  team.page = `<meta http-equiv="content-security-policy" content="require-trusted-types-for 'script'"><script type="module">
    ${recipe} await (await remuda.append({ lane: "chat", payload: "hello" })).durable; document.title = "durable";</script>`;
  await page.context().addCookies([{ name: "user", value: "alice", url: team.url }]);
  await page.goto(team.url);
  await expect(page).toHaveTitle("durable");
});

test("a role gives safe rights", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard" });
  const outcomes = {};
  for (const role of ["viewer", "editor", "admin"]) {
    team.rights[role] = { role };
    const client = await team.join(role);
    await put(await team.join("bob"), "first", role);
    const calls = [
      () => put(client, "next", role),
      () => client.createGroup({ lane: role, group: "g" }),
      () => client.closeLane(role),
    ];
    outcomes[role] = [];
    for (const call of calls)
      outcomes[role].push(/^accepted|verb-denied/.exec(await refusal(call()))[0] === "accepted");
    const { texts } = follow(client, role);
    await expect.poll(() => texts[0]).toBe("first");
  }
  expect(outcomes).toEqual({ viewer: [false, false, false], editor: [true, false, false], admin: [true, true, true] });
  team.rights.typo = { role: "veiwer" };
  expect([await refusal(team.join("typo")), `${team.errors}`]).toEqual([
    expect.not.stringMatching(/^accepted/),
    expect.stringContaining("`role`"),
  ]);
});
