/** MLS groups in browsers on `remuda-provider --topics`. */
import { backUpProvider } from "remuda/admin";
import { FULL } from "../../support/machine.mjs";
import { BrowserMember } from "../support/mls.js";
import { expect, idsOf, test } from "../support/mls-group.js";
import { PRODUCTION, TOKEN } from "../support/programs.js";
import { bearer, hostTopics, metric } from "../support/topics-host.js";

test("a group renews its tokens, and continues through a kill of the provider", async ({ programs, context, site }) => {
  const host = await hostTopics(programs, ["--origin", site]);
  const issued = { alice: 0, bob: 0 };
  const open = async (user: keyof typeof issued): Promise<BrowserMember> => {
    const page = await context.newPage();
    await page.exposeFunction("authorization", () => bearer(user, issued[user]++ === 0 ? 3_000 : undefined));
    return BrowserMember.open(page, site, host.url, user, { envelopes: "xmtp" });
  };
  const [alice, bob] = await Promise.all([open("alice"), open("bob")]);
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  await expect.poll(() => issued).toEqual({ alice: 2, bob: 2 });
  await alice.confirm("send", group, "before");
  await expect.poll(() => bob.texts()).toEqual(["before"]);
  expect(await bob.events()).not.toContain("backend/status");

  await host.end("SIGKILL");
  const { number } = await bob.call("send", group, "queued");
  await host.start();
  await bob.call("confirmed", group, number);
  await alice.confirm("updateKeys", group);
  await alice.confirm("send", group, "after");
  for (const member of [alice, bob]) {
    await expect.poll(() => member.texts()).toEqual(["before", "queued", "after"]);
    expect(await member.call("groupInfo", group)).toMatchObject({ state: "active", problem: null, epoch: 2n });
  }
  // Two key packages, two commits, a welcome and three messages. Retries stored nothing twice.
  expect(await metric(host, "envelopes")).toBe(8);
});

test("without `user`, each token's subject has its own installation", async ({ programs, page, site }) => {
  const host = await hostTopics(programs, ["--origin", site]);
  let signedIn: string | null = null;
  await page.exposeFunction("authorization", () => (signedIn ? bearer(signedIn) : Promise.reject("offline")));
  const visit = async (person: string | null, identity = person, options = {}) => {
    signedIn = person;
    await page.goto(site);
    return page.evaluate(
      async (options) => {
        const { openMls } = await import(`${location.origin}/pkg/dist/streaming-mls.js`);
        const source = `import { serveMls } from "${location.origin}/pkg/dist/streaming-mls-worker.js"; serveMls({ checkCredential: () => true });`;
        const url = URL.createObjectURL(new Blob([source], { type: "text/javascript" }));
        const worker = () => new Worker(url, { type: "module" });
        const { authorization } = window as never;
        const mls = await openMls({ ...options, allowLoopback: true, authorization, worker });
        Object.assign(window, { mls });
        return (await mls.self()).installation;
      },
      { endpoint: host.url, identity, ...options },
    );
  };
  const publish = () => page.evaluate(() => mls.publishKeyPackage());

  // Release 0.7.0 stored everything under this name.
  const ofAlice = await visit("alice", "alice", { user: "default" });
  expect(await visit("alice")).toBe(ofAlice);
  await publish();
  const ofBob = await visit("bob");
  expect(ofBob).not.toBe(ofAlice);
  await publish();
  expect(await visit(null, "bob")).toBe(ofBob);
  expect(await visit("alice")).toBe(ofAlice);
  expect(await visit("bob", "bob", { endpoint: `${host.url}/moved`, movedFrom: host.url })).toBe(ofBob);

  // A page that has opened Bob's data offline sends nothing with Alice's token.
  await visit("bob");
  await visit(null, "bob");
  signedIn = "alice";
  const refusal = await page.evaluate(
    () =>
      new Promise((resolve) => {
        mls.topics.addEventListener(
          "failure",
          ({ detail }) => detail.code === "client/user-changed" && resolve(detail.code),
        );
        mls.publishKeyPackage({ rotate: true }).then(() => resolve("published"), String);
      }),
  );
  expect(refusal).toBe("client/user-changed");

  const signOut = () => page.evaluate(async () => (await import(`${location.origin}/pkg/dist/index.js`)).signOut());
  await signOut();
  expect(await visit("alice")).toBe(ofAlice);
  await publish();
  const ofBobAgain = await visit("bob");
  expect(ofBobAgain).not.toBe(ofBob);

  await visit("alice");
  await signOut();
  expect(await visit("bob")).toBe(ofBobAgain);
  expect(await visit("alice")).not.toBe(ofAlice);
});

test("a group continues over its rate limit, and on a restored backup", async ({ programs, context, site }) => {
  test.skip(!FULL, "runs with --full");
  const flags = ["--origin", site, "--backups", "backups", "--topics-bytes-per-second", "10000"];
  const host = await hostTopics(programs, flags);
  const open = async (user: string): Promise<BrowserMember> => {
    const page = await context.newPage();
    await page.exposeFunction("authorization", () => bearer(user));
    return BrowserMember.open(page, site, host.url, user);
  };
  const [alice, bob] = await Promise.all([open("alice"), open("bob")]);
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  // The limit comes first. After a restore, a message may be sent again in a new epoch, and each copy counts.
  const large = "x".repeat(400_000);
  await alice.confirm("send", group, large);
  await alice.confirm("send", group, "delayed");
  expect(await metric(host, 'refusals_total{reason="rate"}')).toBeGreaterThan(0);

  const { folder } = await backUpProvider({ node: host.url, token: TOKEN });
  await alice.confirm("updateKeys", group);
  await alice.confirm("send", group, "lost");
  await expect.poll(() => bob.texts()).toEqual([large, "delayed", "lost"]);
  await host.end();
  const restored = await hostTopics(programs, ["--origin", site, "--data", folder], Number(new URL(host.url).port));
  expect(await metric(restored, "envelopes")).toBe(6);
  await alice.confirm("send", group, "after");
  await expect.poll(() => bob.texts()).toEqual([large, "delayed", "lost", "after"]);
});

test("the service needs its flag and its secret", async ({ programs }) => {
  const start = (...flags: string[]) =>
    programs.run([PRODUCTION, "--data", "data", ...flags], { REMUDA_TOPICS_SECRET: "short" });
  expect(await start("--topics")).toMatchObject({ code: 1, stderr: expect.stringContaining("REMUDA_TOPICS_SECRET") });
  expect(await start("--topics-max-bytes", "9")).toMatchObject({ code: 2 });
  const { url } = await programs.host();
  expect((await fetch(`${url}/xmtp.backend.v1.QueryService/Query`, { method: "POST" })).status).toBe(404);
});
