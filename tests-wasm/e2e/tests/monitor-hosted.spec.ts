/** Watching an encrypted stream of a self-hosted provider through an application's access endpoint. */
import { watch } from "remuda/monitor";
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
  expect(summary).toEqual({ result: "verified", records: 1, isStalled: false });
  expect((await remuda(["tail", team.url, "--token", "auditor", "--lanes", "chat", "--count", "1"])).out).toContain(
    'receipt "hello"',
  );
  expect(await remuda(["watch", team.url])).toMatchObject({
    code: 3,
    err: expect.stringContaining("client/access-denied"),
  });
});

test("a watch misses nothing of a fast stream that restarted three times while it was away", async ({ programs }) => {
  const team = await startHosted(programs);
  const [alice, rows, events] = [await team.join("alice"), new Map(), []];
  async function watchUntil(count: number) {
    const end = new AbortController();
    return watch(team.url, {
      token: "auditor",
      trust: { node: team.host.url },
      state: { get: (key) => rows.get(key), set: (key, value) => void rows.set(key, value) },
      onEvent: ({ type }) => void events.push(type),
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
  const { result, records } = await watchUntil(3);
  expect([result, records >= 3, events.filter((type) => /gap|rollback|violation/.test(type))]).toEqual([
    "verified",
    true,
    [],
  ]);
});
