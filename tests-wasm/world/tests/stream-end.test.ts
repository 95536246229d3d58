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
    await team.server.imports.admin.deleteStream(team.owner);
    await world.sleep(60_000);
    expect(clients.map(({ status }) => status.halted?.code)).toEqual([code, code]);
    for (const client of clients) expect(await outcome(client.append({ lane: "chat", payload: "late" }))).toBe(code);
  });
}

/** Opens a client of the team's stream in a tab, without an access endpoint. */
async function connectExplicitly(team, { imports: { remuda } }, scheme) {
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
    node,
    endpoint: endpoint.replace("http", scheme),
    allowLoopback: true,
    laneNames: true,
  };
  return remuda.connect({ ...options, grant, signer: holder.privateKey });
}

for (const [kind, scheme] of [
  ["fast", "ws"],
  ["standard", "ws"],
  ["standard", "http"],
]) {
  test(`tabs with explicit options outlast an outage of a ${kind} stream over ${scheme}, and halt after its deletion`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const device = world.device();
    const clients = [
      await connectExplicitly(team, device.open(), scheme),
      await connectExplicitly(team, device.open(), scheme),
    ];
    // Over HTTP, only a reader has a connection that can end.
    if (scheme === "http") follow(clients[0], "chat", { verification: "receipts" });
    await team.provider.stop();
    await world.sleep(120_000);
    team.provider.start();
    await put(clients[1], "before");
    await team.server.imports.admin.deleteStream(team.owner);
    await world.sleep(60_000);
    expect(clients.map(({ status }) => status.halted?.code)).toEqual([code, code]);
    for (const client of clients) expect(await outcome(client.append({ lane: "chat", payload: "late" }))).toBe(code);
  });
}
