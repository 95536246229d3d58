#!/usr/bin/env node
// Each command is NAME.mjs, which exports `USAGE` and `run(args)`. `run` resolves to the exit code.
import { readFileSync } from "node:fs";

const COMMANDS = ["audit", "verify", "inspect", "tail", "watch"];
const FAILED = 3;

async function usage() {
  const commands = await Promise.all(COMMANDS.map((name) => import(`./${name}.mjs`)));
  return commands.map(({ USAGE }) => USAGE.split("\n")[0]).join("\n       ");
}

const [name, ...args] = process.argv.slice(2);
const has = (flag) => name === flag || args.includes(flag);
try {
  const command = COMMANDS.includes(name) ? await import(`./${name}.mjs`) : null;
  if (has("--version")) console.log(JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")).version);
  else if (has("--help") || has("-h")) console.log(`usage: ${command?.USAGE ?? (await usage())}`);
  else if (command) process.exitCode = await command.run(args);
  else throw new TypeError(`usage: ${await usage()}`);
} catch (error) {
  console.error(`remuda: ${error.message}`);
  process.exitCode = FAILED;
}
