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
