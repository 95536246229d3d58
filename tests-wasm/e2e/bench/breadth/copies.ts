/** Migration and restore. Their floor is a Node client that appends as many records. */
import { rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { Shell } from "../../support/breadth/devices.js";
import { type LoneTenant, startLoneTenant } from "../../support/breadth/lone-tenant.js";
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { COMMAND, NODE, type Side } from "../../support/breadth/sides.js";
import { filledStream } from "../../support/breadth/teammate.js";
import { REMUDA } from "../../support/programs.js";

const RECORDS = 300;
const WRITER: Side = { ...NODE, name: "appending them", floors: [] };

async function append(run: Run, work: string): Promise<void> {
  const device = await run.device("chat", await run.site.stream(run.unique("written")));
  await run.measure(work, device, () => device.do.put("log", run.size));
}

scenario("copies, migration", RECORDS, [{ ...NODE, floors: [WRITER] }], async (run) => {
  const work = "Migrate N records";
  if (run.side === WRITER) return append(run, work);
  const owner = { ...run.site.owner, node: run.site.lines.provider.url };
  const [source, target] = [
    { ...owner, name: run.unique("source") },
    { ...owner, name: run.unique("target") },
  ];
  await filledStream(run, source.name, ["log"], run.size);
  await run.site.stream(target.name);
  const server = await run.device("owner");
  await run.measure(work, server, () => server.do.migrate(source, target, run.size));
});

/** Stops the provider, and deletes its data and the owner's state. Returns the folder of their backup. */
async function loseDisk({ programs, host }: LoneTenant): Promise<string> {
  const { folder } = JSON.parse(await new Shell(programs).run(...REMUDA, "stream", "backup", "--node", host.url));
  await host.end("SIGTERM");
  for (const lost of ["data", ".remuda-state"]) rmSync(join(programs.folder, lost), { recursive: true });
  return resolve(programs.folder, folder);
}

scenario("copies, restore", RECORDS, [{ ...COMMAND, floors: [WRITER] }], async (run) => {
  const work = "`stream restore` of N records, with its provider";
  if (run.side === WRITER) return append(run, work);
  const tenant = await startLoneTenant(run);
  const backup = await loseDisk(tenant);
  const shell = new Shell(tenant.programs, { REMUDA_URL: tenant.host.url });
  // The command starts a provider of its own, which no line reaches.
  run.lines = [];
  await run.measure(work, shell, async () => {
    const { tenants } = JSON.parse(await shell.run(...REMUDA, "stream", "restore", backup, "--data", "data", "--yes"));
    if (tenants[0].records !== run.size) throw new Error(`${tenants[0].records} records were restored.`);
  });
});
