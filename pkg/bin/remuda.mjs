#!/usr/bin/env node
// Each command's module exports `USAGE` and `run(args)`, which resolves to the exit code. It may export `help(args)` too.
import { readFileSync } from "node:fs";

import { addressAdvice } from "../dist/cli/address.js";

const FAILED = 3;
const COMMANDS = {
  init: ["../dist/cli/init.js", "write a small application with sign-in and roles"],
  dev: ["../dist/cli/dev.js", "start a provider for development"],
  host: ["../dist/cli/host.js", "start a provider for real data"],
  keygen: ["../dist/cli/keygen.js", "write the secrets of a stream owner"],
  stream: ["../dist/commands/stream.js", "create and manage a stream and its members"],
  grant: ["../dist/commands/grant.js", "issue, decode or verify a grant"],
  keeper: ["../dist/cli/keeper.js", "publish snapshots of Yjs documents"],
  tail: ["./tail.mjs", "print the verified records of a stream"],
  watch: ["./watch.mjs", "monitor and record a provider"],
  export: ["../dist/cli/export.js", "export entries for an outside auditor"],
  audit: ["./audit.mjs", "verify an export, recordings or evidence"],
  verify: ["./verify.mjs", "verify one receipt, lane proof or snapshot anchor"],
  inspect: ["./inspect.mjs", "show the contents of a recording"],
};
const USAGE = `remuda COMMAND [--help]\n\n${Object.entries(COMMANDS).map(([name, [, summary]]) => `  remuda ${name.padEnd(9)}${summary}`).join("\n")}`;

const [name = "", ...args] = process.argv.slice(2);
const has = (flag) => name === flag || args.includes(flag);
try {
  const command = Object.hasOwn(COMMANDS, name) ? await import(COMMANDS[name][0]) : null;
  if (has("--version")) console.log(JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")).version);
  else if ((has("--help") || has("-h")) && command?.help) process.exitCode = await command.help(args);
  else if (has("--help") || has("-h")) console.log(`usage: ${command?.USAGE ?? USAGE}`);
  else if (command) process.exitCode = await command.run(args);
  else throw new TypeError(`usage: ${USAGE}`);
} catch (error) {
  console.error(`remuda: ${error.message}`);
  const advice = addressAdvice(error);
  if (advice) console.error(advice);
  process.exitCode = FAILED;
}
