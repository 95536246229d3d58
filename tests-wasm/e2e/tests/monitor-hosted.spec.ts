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
