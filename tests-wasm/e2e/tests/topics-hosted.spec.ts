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

test("a group continues on a restored backup, and over its rate limit", async ({ programs, context, site }) => {
  test.skip(!FULL, "runs with --full");
  const host = await hostTopics(programs, ["--origin", site, "--backups", "backups"]);
  const open = async (user: string): Promise<BrowserMember> => {
    const page = await context.newPage();
    await page.exposeFunction("authorization", () => bearer(user));
    return BrowserMember.open(page, site, host.url, user);
  };
  const [alice, bob] = await Promise.all([open("alice"), open("bob")]);
  const group = await alice.call("createGroup");
  await alice.confirm("addMembers", group, idsOf([bob]));
  const { folder } = await backUpProvider({ node: host.url, token: TOKEN });
  await alice.confirm("updateKeys", group);
  await alice.confirm("send", group, "lost");
  await expect.poll(() => bob.texts()).toEqual(["lost"]);

  await host.end();
  const flags = ["--origin", site, "--data", folder, "--topics-bytes-per-second", "10000"];
  const restored = await hostTopics(programs, flags, Number(new URL(host.url).port));
  expect(await metric(restored, "envelopes")).toBe(4);
  // Alice may send this message twice, before and after she has noticed the restore. Each copy counts in her rate.
  await alice.confirm("send", group, "restored");
  await expect.poll(() => bob.texts()).toEqual(["lost", "restored"]);
  const large = "x".repeat(400_000);
  await alice.confirm("send", group, large);
  await alice.confirm("send", group, "after");
  await expect.poll(() => bob.texts()).toEqual(["lost", "restored", large, "after"]);
  expect(await metric(restored, 'refusals_total{reason="rate"}')).toBeGreaterThan(0);
});

test("the service needs its flag and its secret", async ({ programs }) => {
  const start = (...flags: string[]) =>
    programs.run([PRODUCTION, "--data", "data", ...flags], { REMUDA_TOPICS_SECRET: "short" });
  expect(await start("--topics")).toMatchObject({ code: 1, stderr: expect.stringContaining("REMUDA_TOPICS_SECRET") });
  expect(await start("--topics-max-bytes", "9")).toMatchObject({ code: 2 });
  const { url } = await programs.host();
  expect((await fetch(`${url}/xmtp.backend.v1.QueryService/Query`, { method: "POST" })).status).toBe(404);
});
