// Runs `remuda stream COMMAND` with the settings of start.js.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { REMUDA } from "./provider.js";
import { PREFIX } from "./proxy.js";

const { env } = process;
const data = env.DATA_DIR || ".remuda-production";
const hasOwnProvider = !env.REMUDA_URL;
env.REMUDA_URL ||= `http://127.0.0.1:${env.PORT || 3000}${PREFIX}`;
// A restore of the built-in provider needs no token. The next start makes a new one.
if (existsSync(`${data}/operator-token`)) env.REMUDA_OPERATOR_TOKEN ||= readFileSync(`${data}/operator-token`, "utf8");
env.REMUDA_KEYS_FILE ||= `${data}/keys.json`;
env.REMUDA_STATE ||= `${data}/state`;

const args = process.argv.slice(2);
const namesTarget = args.some((arg) => /^--data(base)?(=|$)/.test(arg));
if (args[0] === "restore" && hasOwnProvider && !namesTarget) args.push("--data", `${data}/provider`);
process.exitCode = spawnSync(process.execPath, [REMUDA, "stream", ...args], { stdio: "inherit" }).status ?? 1;
