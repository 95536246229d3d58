/** Watching a stream through an application's access endpoint. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../support/command.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

/** A self-hosted provider guards its registry with a token. Clients tell it from a chain node by that. */
function guardRegistry(world: World, url: string): void {
  world.network.wrap(url, (server) => ({
    fetch: async (request, from) =>
      request.url === `${url}/registry` ? new Response(null, { status: 401 }) : server.fetch(request, from),
  }));
}

test("a read-only token watches and tails a named lane, and no token is refused", async (world) => {
  const team = await startTeam(world, { class: "standard", encrypted: true });
  guardRegistry(world, team.provider.url);
  team.rights.auditor = { verbs: ["CONSUME", "REPLAY"] };
  await put(await team.join("alice"), "hello");
  const end = new AbortController();
  const summary = await team.node.imports.monitor.watch(team.url, {
    token: "auditor",
    lanes: ["chat"],
    trust: { node: team.provider.url },
    onProgress: (records) => records > 0 && end.abort(),
    signal: end.signal,
  });
  // A self-hosted provider is its own node, so it cannot confirm its key.
  expect(summary).toEqual({ result: "unconfirmed", records: 1, isStalled: false });
  expect(
    (await runCommand(world, ["tail", team.url, "--token", "auditor", "--lanes", "chat", "--count", "1"])).stdout,
  ).toContain('receipt "hello"');
  const unconfirmed = ["watch", team.url, "--token", "auditor", "--lanes", "chat", "--for", "5"];
  expect(await runCommand(world, unconfirmed)).toMatchObject({ code: 4 });
  expect(await runCommand(world, ["watch", team.url])).toMatchObject({
    code: 3,
    stderr: expect.stringContaining("client/access-denied"),
  });
});

test("a watch misses nothing of a fast stream that restarted four times while it was away", async (world) => {
  const team = await startTeam(world);
  guardRegistry(world, team.provider.url);
  const [alice, rows, events, files] = [await team.join("alice"), new Map(), [], []];
  const { providerSigningKey: providerKey } = (await team.admin.read()).stream;
  async function watchUntil(count: number) {
    const end = new AbortController();
    return team.node.imports.monitor.watch(team.url, {
      token: "auditor",
      trust: { providerKey },
      state: { get: (key) => rows.get(key), set: (key, value) => void rows.set(key, value) },
      onEvent: (event) => {
        events.push(event.type);
        if (event.type === "recording") files.push(event.file);
      },
      onProgress: (records) => records >= count && end.abort(),
      signal: end.signal,
    });
  }
  await put(alice, "creates the lane");
  let isWatching = true;
  const first = watchUntil(1).finally(() => {
    isWatching = false;
  });
  while (isWatching) await put(alice, "seen");
  expect(await first).toMatchObject({ result: "verified" });
  for (const signal of ["SIGTERM", "SIGKILL", "SIGTERM"] as const) {
    await put(alice, "missed");
    if (signal === "SIGTERM") await team.provider.stop();
    else team.provider.kill();
    team.provider.start();
  }
  // An epoch without records is no hole.
  await team.provider.stop();
  team.provider.start();
  await put(alice, "missed");
  const { result, records } = await watchUntil(4);
  expect([result, records >= 4, events.filter((type) => /gap|rollback|violation/.test(type))]).toEqual([
    "verified",
    true,
    [],
  ]);
  expect(await team.node.imports.verify.auditTogether(files, { trust: { providerKey } })).toMatchObject({
    result: "verified",
    missing: [],
  });
});

test("recordings that skip an epoch list the hole, and a watch that starts at the head reports no expiry", async (world) => {
  const team = await startTeam(world);
  guardRegistry(world, team.provider.url);
  const alice = await team.join("alice");
  const { providerSigningKey: providerKey } = (await team.admin.read()).stream;
  const [files, events]: [string[], string[]] = [[], []];
  async function record(): Promise<void> {
    const end = new AbortController();
    await put(alice, "before the watch");
    const watching = team.node.imports.monitor
      .watch(team.url, {
        token: "auditor",
        onEvent: (event) => {
          events.push(event.type);
          if (event.type !== "recording") return;
          const path = join(world.folder, `${files.length}.audit`);
          files.push(path);
          writeFileSync(path, event.file);
        },
        onProgress: (records) => records > 0 && end.abort(),
        signal: end.signal,
      })
      .finally(() => end.abort());
    while (!end.signal.aborted) await put(alice, "seen");
    await watching;
  }
  await record();
  await team.provider.stop();
  team.provider.start();
  await record();
  expect(events).not.toContain("gap");
  expect(await runCommand(world, ["audit", ...files, "--provider-key", providerKey])).toMatchObject({
    code: 4,
    stdout: expect.stringMatching(/missing: .* in epoch 0 and sequence \d+ in epoch 1.*result: .*is missing/s),
  });
  expect(await runCommand(world, ["audit", files[0], "--node", team.provider.url])).toMatchObject({
    code: 4,
    stdout: expect.stringContaining("cannot confirm itself"),
  });
});
