/** `authorize` runs again if grants are revoked during a request, but never without end. */
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const URL = "http://localhost:9000";

async function start(world, decide) {
  const team = await startTeam(world, { encrypted: true });
  const counts = { runs: 0 };
  const authorize = async () => ({ user: "alice", role: await decide(team, ++counts.runs) });
  team.server.serve(URL, team.server.imports.admin.accessHandler({ stream: team.admin, authorize }));
  const connect = () => team.node.imports.remuda.connect(URL, { token: "alice" });
  return { counts, connect, connecting: connect() };
}

const revokeElsewhere = async (team) => (await team.node.imports.admin.openStream(team.owner)).revokeGrants();

test("an `authorize` that revokes the grants runs once", async (world) => {
  const { counts, connecting } = await start(world, (team) => team.admin.revokeGrants().then(() => "editor"));
  await put(await connecting, "hello");
  expect(counts.runs).toBe(1);
});

test("a decision that another process's revocations overlap is made again", async (world) => {
  const decide = (team, run) => (run < 4 ? revokeElsewhere(team).then(() => "editor") : "viewer");
  const { connecting } = await start(world, decide);
  expect(await refusal(put(await connecting, "hello"))).toMatch("provider/verb-denied");
});

test("an `authorize` that revokes does not hide another process's revocation", async (world) => {
  const { connecting } = await start(world, async (team, run) => {
    if (run === 1) await revokeElsewhere(team);
    await team.admin.revokeGrants();
    return run === 1 ? "editor" : "viewer";
  });
  expect(await refusal(put(await connecting, "hello"))).toMatch("provider/verb-denied");
});

test("concurrent requests whose `authorize` revokes all get an answer", async (world) => {
  const { connect, connecting } = await start(world, (team) => team.admin.revokeGrants().then(() => "editor"));
  const visits = [connecting, connect(), connect()].map((it) => refusal(it.then((remuda) => remuda.close())));
  expect(await Promise.all(visits)).toEqual(Array(3).fill("accepted"));
});

test("a request ends if another process revokes during every run", async (world) => {
  const { connecting } = await start(world, (team) => revokeElsewhere(team).then(() => "editor"));
  expect(await refusal(connecting)).toMatch(/^client\/access-unreachable.*revoked during each run/);
});
