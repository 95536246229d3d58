/** Watching an encrypted stream of a self-hosted provider through an application's access endpoint. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { watch } from "remuda/monitor";
import { auditTogether } from "remuda/verify";
import { remuda } from "../../../pkg/test/audit-support.js";
import { put, startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";

test("a read-only token watches and tails a named lane, and no token is refused", async ({ programs }) => {
  const team = await startHosted(programs, { class: "standard", encrypted: true });
  team.rights.auditor = { verbs: ["CONSUME", "REPLAY"] };
  await put(await team.join("alice"), "hello");
  const end = new AbortController();
  const summary = await watch(team.url, {
    token: "auditor",
    lanes: ["chat"],
    trust: { node: team.host.url },
    onProgress: (records) => records > 0 && end.abort(),
    signal: end.signal,
  });
  // A self-hosted provider is its own node, so it cannot confirm its key.
  expect(summary).toEqual({ result: "unconfirmed", records: 1, isStalled: false });
  expect((await remuda(["tail", team.url, "--token", "auditor", "--lanes", "chat", "--count", "1"])).out).toContain(
    'receipt "hello"',
  );
  expect(await remuda(["watch", team.url])).toMatchObject({
    code: 3,
    err: expect.stringContaining("client/access-denied"),
  });
});

test("a watch misses nothing of a fast stream that restarted four times while it was away", async ({ programs }) => {
  const team = await startHosted(programs);
  const [alice, rows, events, files] = [await team.join("alice"), new Map(), [], []];
  const { providerSigningKey: providerKey } = (await team.admin.read()).stream;
  async function watchUntil(count: number) {
    const end = new AbortController();
    return watch(team.url, {
      token: "auditor",
      trust: { providerKey },
      state: { get: (key) => rows.get(key), set: (key, value) => void rows.set(key, value) },
      onEvent: (event) => {
        events.push(event.type);
        if (event.type === "recording") files.push(event.file);
      },
      onProgress: (records) => records >= count && end.abort(),
      signal: AbortSignal.any([end.signal, AbortSignal.timeout(60_000)]),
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
    await team.host.end(signal);
    await team.host.start();
  }
  // An epoch without records is no hole.
  await team.host.end("SIGTERM");
  await team.host.start();
  await put(alice, "missed");
  const { result, records } = await watchUntil(4);
  expect([result, records >= 4, events.filter((type) => /gap|rollback|violation/.test(type))]).toEqual([
    "verified",
    true,
    [],
  ]);
  expect(await auditTogether(files, { trust: { providerKey } })).toMatchObject({ result: "verified", missing: [] });
});

test("recordings that skip an epoch list the hole, and a watch that starts at the head reports no expiry", async ({
  programs,
}) => {
  const team = await startHosted(programs);
  const alice = await team.join("alice");
  const { providerSigningKey: providerKey } = (await team.admin.read()).stream;
  const [files, events]: [string[], string[]] = [[], []];
  async function record(): Promise<void> {
    const end = new AbortController();
    await put(alice, "before the watch");
    const watching = watch(team.url, {
      token: "auditor",
      onEvent: (event) => {
        events.push(event.type);
        if (event.type !== "recording") return;
        const path = join(programs.folder, `${files.length}.audit`);
        files.push(path);
        writeFileSync(path, event.file);
      },
      onProgress: (records) => records > 0 && end.abort(),
      signal: end.signal,
    }).finally(() => end.abort());
    while (!end.signal.aborted) await put(alice, "seen");
    await watching;
  }
  await record();
  await team.host.end("SIGTERM");
  await team.host.start();
  await record();
  expect(events).not.toContain("gap");
  expect(await remuda(["audit", ...files, "--provider-key", providerKey, "--strict"])).toMatchObject({
    code: 4,
    out: expect.stringMatching(/missing: .* in epoch 0 and sequence \d+ in epoch 1.*result: .*is missing/s),
  });
  expect(await remuda(["audit", files[0], "--node", team.host.url, "--strict"])).toMatchObject({
    code: 4,
    out: expect.stringContaining("cannot confirm itself"),
  });
});
