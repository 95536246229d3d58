/** The commands, actions and flags that the programs list in their help, one per line. */
import { join } from "node:path";
import { expect, PRODUCTION, PROVIDER, type Programs, REMUDA } from "../support/programs.js";
import { ROOT } from "../support/root.js";

export async function commandReport(programs: Programs): Promise<string[]> {
  const help = async (command: string[]) => {
    const { code, stdout, stderr } = await programs.run([...command, "--help"]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const names = (await help(REMUDA)).match(/(?<=^ {2}remuda )\w+/gm) ?? [];
  const commands: [string, string[]][] = [
    ...names.map((name): [string, string[]] => [`remuda ${name}`, [...REMUDA, name]]),
    ["remuda-provider", [PRODUCTION]],
    ["remuda-dev-provider serve", [PROVIDER, "serve"]],
    ["remuda-dev-provider host", [PROVIDER, "host"]],
    ["www/server/main.mjs", [process.execPath, join(ROOT, "www/server/main.mjs")]],
  ];
  const facts = commands.map(async ([name, command]) => {
    const text = await help(command);
    const flags = text.match(/(?<![\w-])--[a-z][a-z-]*/g) ?? [];
    const actions = text.match(/(?<=^ {2})[a-z][a-z-]*(?= \[?(NAME|ID|STREAM|GRANT|FOLDER|BACKUP)\b| {2})/gm) ?? [];
    const values = text.match(/(?<=^ +- )[a-z][a-z-]*(?=:)/gm) ?? [];
    const words = [...flags, ...actions, ...values.map((value) => `value ${value}`)];
    return [name, ...words.map((word) => `${name} ${word}`)];
  });
  return [...new Set((await Promise.all(facts)).flat())].sort();
}
