/** The application's server: access, members and documents. */
import { randomBytes } from "node:crypto";
import { newDevices, start } from "../../pages/breadth/owner.js";
import type { Actions } from "../../support/breadth/devices.js";
import { type Device, type Run, scenario } from "../../support/breadth/scenario.js";
import { NODE } from "../../support/breadth/sides.js";

const REQUESTS = 10;

/** Two servers of a new stream. The first does the set-up in this process, and the second is measured. */
async function twoServers(run: Run): Promise<[Actions<"owner">, Device<"owner">]> {
  const { site, side } = run;
  const options = { ...site.owner, name: run.unique("tenant") };
  const first = await start(await site.teammate(side, await site.stream("shared")));
  await first.open(options);
  const second = await run.device("owner");
  await second.do.open({ ...options, node: site.lines.provider.url });
  return [first, second];
}

scenario("access", 20, [NODE], async (run) => {
  const [first, server] = await twoServers(run);
  await first.admit(newDevices(run.size, "member"));
  await server.do.admit(newDevices(1, "first"));
  const devices = newDevices(REQUESTS, "newcomer");
  await run.measureEach("Admit a new device among N", REQUESTS, server, () => server.do.admit(devices));
  await run.measureEach("Renew a device's access among N", REQUESTS, server, () => server.do.admit(devices));
  await run.measure("`revokeGrants` among N devices", server, () => server.do.revokeGrants());
  await run.measure("`removeMember` among N", server, () => server.do.removeMember("member 0"));
});

scenario("documents, server", 10, [NODE], async (run) => {
  const [first, server] = await twoServers(run);
  const [warmUp, name] = [run.unique("warm-up"), run.unique("document")];
  const characters = 1_000 * run.size;
  await first.insert(name, randomBytes(characters / 2).toString("hex"));
  await server.do.insert(warmUp, "x");
  await run.measure("`readDocument` of N kB", server, () => server.do.read(name, characters));
  await run.measure("`editDocument` of N kB", server, () => server.do.insert(name, "x"));
});
