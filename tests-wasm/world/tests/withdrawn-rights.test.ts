/** A change of `authorize` takes effect without a call of the owner. */
import { vi } from "vitest";
import { startPortal } from "../support/portal.js";
import { follow, put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { APP, type World } from "../support/world.js";

const MINUTE_MS = 60_000;
const SIGNED = { encrypted: true, authors: true };

async function generations(stream: Team["admin"]): Promise<number[]> {
  const { authorizationGeneration, encryptionGeneration } = (await stream.read()).stream;
  return [Number(authorizationGeneration) - 1, Number(encryptionGeneration)];
}

/** Collects the bodies of the requests to the endpoint. */
function recordRequests(world: World): Record<string, unknown>[] {
  const bodies = [];
  world.network.wrap(APP, (server) => ({
    async fetch(request, from) {
      bodies.push(await request.clone().json());
      return server.fetch(request, from);
    },
  }));
  return bodies;
}

function failuresOf(client): string[] {
  const codes = [];
  client.addEventListener("failure", ({ detail }) => codes.push(detail.failure.code));
  return codes;
}

test("forbidden users halt in every tab within a minute, at the cost of one revocation", async (world) => {
  const team = await startTeam(world, SIGNED);
  const [alice, device] = [await team.join("alice"), team.device("bob")];
  const tabs = [
    await device.open().imports.remuda.connect("/access"),
    await device.open().imports.remuda.connect("/access"),
  ];
  const forbidden = [...tabs, await team.join("carol"), await team.join("dave")];
  const readers = forbidden.map((client) => follow(client, "chat", { from: "start" }));
  await put(alice, "before");
  await world.eventually(() => expect(readers.map(({ texts }) => texts)).toEqual(readers.map(() => ["before"])));

  Object.assign(team.decisions, { bob: "forbidden", carol: "forbidden", dave: "forbidden" });
  await world.sleep(MINUTE_MS);
  for (const { status } of forbidden) expect(status.halted?.code).toBe("client/access-denied");
  await put(alice, "after");
  expect([await generations(team.admin), team.errors]).toEqual([[1, 1], []]);

  delete team.decisions.bob;
  await put(await team.join("bob"), "admitted again");
});

for (const [change, before, after, isLoss] of [
  ["a lower role", { role: "editor" }, { role: "viewer" }, true],
  ["the right to close lanes", { closeLanes: true }, { closeLanes: false }, true],
  ["a first list of lanes", {}, { lanes: ["a"] }, true],
  ["one document for two others", { documents: ["a", "b"] }, { documents: ["b", "c", "d"] }, true],
  ["another group", { lanes: ["a"], group: "one" }, { lanes: ["a"], group: "two" }, true],
  ["a higher role", { role: "viewer" }, { role: "admin" }, false],
  ["more lanes and groups", { lanes: ["b"], group: "one" }, { lanes: ["a", "b"] }, false],
] as const)
  test(`after ${change}, the client has its new rights, and the grant is ${isLoss ? "" : "not "}revoked`, async (world) => {
    const team = await startTeam(world, SIGNED);
    team.rights.bob = before;
    const bob = await team.join("bob");
    const { grant } = bob.session;
    team.rights.bob = after;
    await world.sleep(MINUTE_MS);
    const { decodeGrant } = team.server.imports.admin;
    const { verbs, laneScope, groupScope } = await decodeGrant((await team.join("bob")).session.grant);
    expect(bob.session.grant).not.toEqual(grant);
    expect(await decodeGrant(bob.session.grant)).toMatchObject({ verbs, laneScope, groupScope });
    await world.sleep(3 * MINUTE_MS);
    expect(await generations(team.admin)).toEqual(isLoss ? [1, 1] : [0, 0]);
  });

for (const decision of ["forbidden", { user: "bob", role: "viewer" }])
  test(`a reload gives up the stored grant: ${JSON.stringify(decision)}`, async (world) => {
    const team = await startTeam(world, SIGNED);
    const tab = team.device("bob").open();
    await put(await tab.imports.remuda.connect("/access"), "hello");
    team.decisions.bob = decision;
    await refusal((await tab.reload()).imports.remuda.connect("/access"));
    await world.sleep(5_000);
    expect(await generations(team.admin)).toEqual([1, 1]);
  });

test("one tab checks for all, and a check reads neither the provider nor the state", async (world) => {
  const team = await startTeam(world, SIGNED);
  const device = team.device("bob");
  for (const _ of [1, 2, 3]) await put(await device.open().imports.remuda.connect("/access"), "hello");
  await world.sleep(5_000);
  const bodies = recordRequests(world);
  using reads = vi.spyOn(team.owner.state, "get");
  using fetches = vi.spyOn(team.server.realm.scope, "fetch");
  await world.sleep(5 * MINUTE_MS);
  expect(bodies.map(({ isCheck }) => isCheck)).toEqual(Array(6).fill(true));
  expect([reads.mock.calls, fetches.mock.calls]).toEqual([[], []]);
});

for (const trouble of ["an outage", "a proxy's refusal"])
  test(`${trouble} of the endpoint costs an open client nothing`, async (world) => {
    const team = await startTeam(world, SIGNED);
    const bob = await team.join("bob");
    const failures = failuresOf(bob);
    team.portal = trouble === "an outage" ? 503 : 403;
    await world.sleep(10 * MINUTE_MS);
    await put(bob, "still here");
    expect([failures, await generations(team.admin)]).toEqual([[], [0, 0]]);
  });

test("a grant that is withdrawn while the owner cannot reach the provider is revoked afterwards", async (world) => {
  const team = await startTeam(world, SIGNED);
  const [, bob] = [await team.join("alice"), await team.join("bob")];
  using warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  team.server.link.cut(team.provider.url);
  team.decisions.bob = "forbidden";
  await world.sleep(MINUTE_MS);
  expect([bob.status.halted?.code, warn.mock.calls.join()]).toEqual([
    "client/access-denied",
    expect.stringContaining("will be tried again"),
  ]);
  team.server.link.restore();
  await world.sleep(MINUTE_MS);
  expect(await generations(team.admin)).toEqual([1, 1]);
});

test("a server that has never opened the tenant revokes its grant, and calls no `stream` function", async (world) => {
  const portal = startPortal(world, SIGNED);
  const bob = await portal.join("acme", "bob");
  const other = world.process("other server");
  const streams = other.imports.admin.streamSet(portal.owner);
  const stream = vi.fn(() => streams.get("acme"));
  const handler = other.imports.admin.accessHandler({ authorize: () => "forbidden", stream });
  other.serve("http://other", handler);
  world.network.wrap(APP, () => world.network.server("other"));
  await world.sleep(MINUTE_MS);
  expect([bob.status.halted?.code, stream.mock.calls]).toEqual(["client/access-denied", []]);
  expect(await generations(await portal.streams.get("acme"))).toEqual([1, 1]);
});

test("a changed or used token revokes nothing, and one member causes at most eight revocations an hour", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const { remuda, admin } = team.server.imports;
  const [holder, member] = [await remuda.generateHolderKey(), await remuda.generateMemberKey()];
  const keys = { holderKey: holder.publicKey, memberKey: member.publicKey };
  const tokenOf = async (user: string) => (await team.admin.access({ user, ...keys })).renewalToken;
  const handler = admin.accessHandler({ stream: team.admin, authorize: () => "forbidden" });
  const present = async (renewalToken: unknown) => {
    const headers = { "content-type": "application/json" };
    const response = await handler(
      new Request(APP, { method: "POST", headers, body: JSON.stringify({ renewalToken }) }),
    );
    await world.sleep(5_000);
    return [response.status, (await generations(team.admin))[0]];
  };
  const first = await tokenOf("bob");
  for (const changed of [7, "", first.replace(/\.1\.\d/, ".1.9"), first.replace(/\w{64}$/, "0".repeat(64))])
    expect(await present(changed)).toEqual([403, 0]);
  for (const _ of [1, 2]) expect(await present(first)).toEqual([403, 1]);
  using warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  for (let count = 2; count <= 9; count++)
    expect(await present(await tokenOf("bob"))).toEqual([403, Math.min(count, 8)]);
  expect(warn.mock.calls.join()).toContain("8 revocations");
  expect(await present(await tokenOf("carol"))).toEqual([403, 9]);
});

test("a server without the operator token halts the client, and locks nobody else out", async (world) => {
  const team = await startTeam(world, SIGNED);
  team.admin = await team.server.imports.admin.openStream({ ...team.owner, context: team.admin.context });
  const bob = await team.join("bob");
  using warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  team.decisions.bob = "forbidden";
  await world.sleep(MINUTE_MS);
  expect(bob.status.halted?.code).toBe("client/access-denied");
  expect(warn.mock.calls.join()).toContain("no operator token");
  await put(await team.join("alice"), "hello");
});
