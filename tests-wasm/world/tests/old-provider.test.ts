/** An owner refuses a provider whose registry names no protocol, as those up to release 0.7.0, or a lower one. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { startOwned } from "../support/owner.js";
import { refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const OUTDATED = /admin\/provider-outdated: .*Upgrade the provider/s;

/** Returns a function that undoes it. */
function nameProtocol(world: World, url: string, protocol: unknown) {
  return world.network.wrap(url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (new URL(request.url).pathname !== "/registry") return response;
      return Response.json({ ...(await response.json()), protocol });
    },
  }));
}

test("every call and command says to upgrade the provider, and changes nothing", async (world) => {
  const team = await startOwned(world, { encrypted: true });
  const { admin } = team.server.imports;
  const { owner } = team;
  await admin.streamSet(owner).get("acme");
  const { context, streamId } = team.admin;
  const readState = () => readdirSync(owner.state).map((name) => readFileSync(join(owner.state, name), "utf8"));
  const before = readState();
  nameProtocol(world, owner.node, undefined);
  const confirm = () => true;
  const calls = {
    create: () => admin.createStream({ ...owner, name: "new" }),
    open: () => admin.openStream(owner),
    "open with a context": () => admin.openStream({ ...owner, context, token: "token" }),
    read: () => admin.readStream({ node: owner.node, streamId }),
    delete: () => admin.deleteStream(owner),
    list: () => admin.listStreams(owner),
    get: () => admin.streamSet(owner).get("acme"),
    recover: () => admin.recoverStream({ ...owner, confirm }),
    "recover a lost stream": () => admin.recoverStream({ ...owner, lost: true, confirm }),
    "recover all": () => admin.recoverTenants({ ...owner, confirm }),
  };
  for (const [name, call] of Object.entries(calls)) expect(await refusal(call()), name).toMatch(OUTDATED);
  for (const line of ["show team", "remove-member team alice", "usage", "backup", "recover --all --yes"])
    expect(await team.run(`stream ${line}`), line).toMatchObject({ code: 3, stderr: expect.stringMatching(OUTDATED) });
  expect(readState()).toEqual(before);
});

test("the access endpoint names the cause, and serves once the provider is upgraded", async (world) => {
  const team = await startTeam(world);
  const { accessHandler, streamSet } = team.server.imports.admin;
  const [streams, errors] = [streamSet(team.owner), []];
  const handler = accessHandler({
    stream: () => streams.get("team"),
    authorize: () => ({ user: "alice" }),
    onError: ({ message }) => errors.push(message),
  });
  const upgrade = nameProtocol(world, team.provider.url, 0);
  const init = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  const response = await handler(new Request(`${team.url}/access`, init));
  expect([response.status, (await response.json()).message, errors]).toEqual([
    500,
    expect.stringContaining("admin/provider-outdated"),
    [expect.stringMatching(OUTDATED)],
  ]);
  upgrade();
  expect((await streams.get("team")).streamId).toBe(team.admin.streamId);
});

test("a stream set that cannot use its provider leaves an earlier release's state alone", async (world) => {
  const team = await startTeam(world);
  const { rows } = team.owner.state;
  for (const [key, text] of rows)
    rows.set(key, JSON.stringify({ ...JSON.parse(text), version: 1, life: undefined, isMigrated: undefined }));
  const before = new Map(rows);
  nameProtocol(world, team.provider.url, undefined);
  const streams = team.server.imports.admin.streamSet({ ...team.owner, config: { retentionMs: 60_000 } });
  expect(await refusal(streams.get("team"))).toMatch(OUTDATED);
  expect(await refusal(streams.removeMember("alice"))).toMatch(OUTDATED);
  expect(rows).toEqual(before);
});

test("a recovery elsewhere does not take an outdated provider for a lost one", async (world) => {
  const team = await startTeam(world);
  nameProtocol(world, team.provider.url, undefined);
  const elsewhere = { ...team.owner, node: world.provider().url, lost: true, confirm: () => true };
  expect(await refusal(team.server.imports.admin.recoverStream(elsewhere))).toContain("still has the stream");
});

test("a later protocol is accepted, and an independent chain needs none", async (world) => {
  const team = await startTeam(world);
  const { openStream } = team.server.imports.admin;
  const undo = nameProtocol(world, team.provider.url, 2);
  expect(await refusal(openStream(team.owner))).toBe("accepted");
  undo();
  nameProtocol(world, team.provider.url, undefined);
  const readChain = async ({ streamId }) => {
    const response = await team.provider.fetch(
      new Request(`${team.provider.url}/cbqs/broker-state?stream=${streamId}`, {
        headers: { host: new URL(team.provider.url).host },
      }),
    );
    return new Uint8Array(await response.arrayBuffer());
  };
  const submit = () => Promise.reject(new Error("Opening submits nothing."));
  expect(await refusal(openStream({ ...team.owner, readChain, submit }))).toBe("accepted");
});
