/** A client learns that its stream is gone. */
import { outcome } from "../support/demo-user.js";
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const code = "client/stream-deleted";

for (const isReading of [true, false]) {
  test(`every ${isReading ? "reading" : "idle"} tab halts with ${code} within a minute, and refuses appends`, async (world) => {
    const team = await startTeam(world, { encrypted: true });
    const device = team.device("alice");
    const connect = () => device.open().imports.remuda.connect("/access");
    const clients = [await connect(), await connect()];
    await put(clients[0], "before");
    if (isReading) for (const client of clients) follow(client);
    await world.sleep(60_000);
    await expectHaltAfterDeletion(world, clients, team);
  });
}

const stateUrl = (node, { streamId, block }) =>
  `${node}/cbqs/broker-state?stream=${streamId}${block ? `&block=${block.hash}` : ""}`;

/** Chain readers, by what they make of a refusal. */
const READERS = {
  throws: (asked) => asked.then((response) => (response.ok ? response.arrayBuffer() : Promise.reject(new Error("no")))),
  "returns the body": async (asked) => (await asked).arrayBuffer(),
};

/** Opens a client of the team's stream in a tab, without an access endpoint. */
async function connectExplicitly(team, { imports: { remuda }, realm }, scheme, reader = undefined) {
  const [holder, member] = [await remuda.holderKey(), await remuda.memberKey()];
  const keys = { holderKey: holder.publicKey, memberKey: member.publicKey };
  const body = JSON.stringify(keys, (_, it) => (ArrayBuffer.isView(it) ? Buffer.from(it).toString("hex") : it));
  const headers = { authorization: "Bearer alice", "content-type": "application/json" };
  const answer = await (await team.node.realm.scope.fetch(team.url, { method: "POST", headers, body })).json();
  const { context, streamId, node, endpoint } = answer;
  const grant = new Uint8Array(Buffer.from(answer.grant, "hex"));
  const options = {
    context,
    streamId,
    ...(reader ? { readChain: (query) => reader(realm.scope.fetch(stateUrl(node, query))) } : { node }),
    endpoint: endpoint.replace("http", scheme),
    allowLoopback: true,
    laneNames: true,
  };
  return remuda.connect({ ...options, grant, signer: holder.privateKey });
}

async function expectHaltAfterDeletion(world, clients, team) {
  await team.server.imports.admin.deleteStream(team.owner);
  await world.sleep(60_000);
  expect(clients.map(({ status }) => status.halted?.code)).toEqual(clients.map(() => code));
  for (const client of clients) expect(await outcome(client.append({ lane: "chat", payload: "late" }))).toBe(code);
}

for (const [kind, scheme, isReading, reader] of [
  ["fast", "ws", false],
  ["standard", "http", true],
  ["standard", "http", false],
  ["fast", "http", false, "returns the body"],
  ["standard", "ws", false, "throws"],
]) {
  const tabs = `${isReading ? "reading" : "idle"} tabs with ${reader ? `a chain reader that ${reader}` : "explicit options"}`;
  test(`${tabs} outlast an outage of a ${kind} stream over ${scheme}, and halt after its deletion`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const device = world.device();
    const connect = () => connectExplicitly(team, device.open(), scheme, READERS[reader]);
    const clients = [await connect(), await connect()];
    if (isReading) follow(clients[0], "chat", { verification: "receipts" });
    await team.provider.stop();
    await world.sleep(120_000);
    team.provider.start();
    await put(clients[1], "before");
    await world.sleep(60_000);
    await expectHaltAfterDeletion(world, clients, team);
  });
}

for (const portal of [0, 500]) {
  test(`an idle page without WebSockets halts after a deletion${portal ? ", although its endpoint fails" : ""}`, async (world) => {
    const team = await startTeam(world, { class: "standard" });
    world.network.wrap(team.provider.url, () => ({ socket: () => undefined }));
    const client = await team.device("alice").open().imports.remuda.connect("/access");
    await put(client, "before");
    const { requests } = team;
    await world.sleep(120_000);
    expect([client.status.transport, team.requests - requests], "two checks of its rights").toEqual(["long-poll", 2]);
    team.portal = portal;
    await expectHaltAfterDeletion(world, [client], team);
  });
}

test("a page that has halted stays halted when it comes back", async (world) => {
  const team = await startTeam(world);
  const tab = team.device("alice").open();
  const client = await tab.imports.remuda.connect("/access");
  await put(client, "before");
  await expectHaltAfterDeletion(world, [client], team);
  await tab.leave();
  tab.back();
  await world.sleep(2_000);
  expect([client.status.halted?.code, await outcome(put(client, "late"))]).toEqual([code, code]);
});
