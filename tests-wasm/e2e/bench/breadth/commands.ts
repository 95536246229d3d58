/** The commands that read a stream. Each floor is a Node script. */

import { Shell } from "../../support/breadth/devices.js";
import { startLoneTenant } from "../../support/breadth/lone-tenant.js";
import { scenario } from "../../support/breadth/scenario.js";
import { COMMAND, withFloor } from "../../support/breadth/sides.js";
import { openLine } from "../../support/breadth/site.js";
import { REMUDA } from "../../support/programs.js";

/** The floors: no work, one request, a download to a file, a hash and a parse of each line, and a copy. */
const SCRIPTS = {
  version: "console.log(process.version)",
  show: "console.log(await (await fetch(process.env.PLAIN_URL + '-absent')).text())",
  export: "fs.writeFileSync('log.export', await (await fetch(process.env.PLAIN_URL)).text(), { flush: true })",
  audit: `for (const line of fs.readFileSync("log.export", "utf8").split("\\n"))
    JSON.parse(line), crypto.createHash("sha256").update(line).digest()`,
  backup: "fs.cpSync('data', 'backups', { recursive: true })",
};
const IMPORTS = 'import crypto from "node:crypto"; import fs from "node:fs";';

scenario("commands", 300, [withFloor("Node script", COMMAND)], async (run) => {
  const { programs, host, lines } = await startLoneTenant(run);
  await fetch(`${run.site.servers.plain}/log`, { method: "POST", body: lines.join("\n") });

  const line = await openLine(programs, host.url);
  run.lines.push(line);
  const shell = new Shell(programs, { REMUDA_URL: line.url, PLAIN_URL: `${run.site.lines.plain.url}/log` });
  const command = (script: keyof typeof SCRIPTS, ...words: string[]): Promise<string> =>
    run.side.client === "plain"
      ? shell.run(process.execPath, "--input-type=module", "-e", IMPORTS + SCRIPTS[script])
      : shell.run(...REMUDA, ...words);

  await run.measureEach("`--version`", 1, shell, () => command("version", "--version"));
  await run.measureEach("`stream show`", 1, shell, () => command("show", "stream", "show", "tenant"));
  let trust: string[] = [];
  await run.measure("`export` of N entries", shell, async () => {
    const output = await command("export", "export", "tenant", "--lanes", "log", "--out", "log.export");
    // Its last line has the auditor's keys.
    trust = (output.trim().split("\n").at(-1) as string).trim().split(" ");
  });
  await run.measure("`audit` of N entries", shell, () =>
    command("audit", "audit", "log.export", ...trust, "--csv", "log.csv"),
  );
  await run.measure("`stream backup` of N records", shell, () => command("backup", "stream", "backup"));
});
