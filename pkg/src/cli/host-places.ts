/// <reference types="node" />
/** The places in which `remuda host` keeps secrets. The provider's data and each backup have its private key. */
import { parseArgs } from "node:util";
import { BACKUPS_FOLDER, defaultBackupsFolder, defaultHostFolder, HOST_FOLDER, variable } from "../node/defaults.js";
import { createPrivateFolder, ignoreFile, warnOnFailure } from "../node/private-files.js";

export const DEFAULTS_USAGE = `Without --data and --database, \`remuda host\` uses ${HOST_FOLDER}, and ${BACKUPS_FOLDER} for --backups.`;

const TEXT = { type: "string" } as const;
const OPTIONS = { data: TEXT, database: TEXT, backups: TEXT, "key-file": TEXT };

/** Makes git ignore the provider's folders and key file. Returns the flags for the folders that `args` leave open. */
export function preparePlaces(args: string[]): string[] {
  // The provider judges the arguments.
  const { values } = parseArgs({ args, options: OPTIONS, strict: false });
  const given = (name: keyof typeof OPTIONS): string | boolean | undefined =>
    values[name] ?? variable(`REMUDA_PROVIDER_${name.toUpperCase().replace("-", "_")}`);
  const usesDefaults = given("data") === undefined && given("database") === undefined;
  const flags: string[] = [];
  for (const [name, defaultFolder] of [
    ["data", defaultHostFolder],
    ["backups", defaultBackupsFolder],
  ] as const) {
    const fallback = usesDefaults && given(name) === undefined && defaultFolder();
    if (fallback) flags.push(`--${name}`, fallback);
    const folder = given(name) ?? fallback;
    // The provider serves even while it cannot write a backup.
    if (isPath(folder)) warnOnFailure(folder, () => createPrivateFolder(folder));
  }
  const keyFile = given("key-file");
  if (isPath(keyFile)) ignoreFile(keyFile);
  return flags;
}

/** A flag without its value is `true`, or has taken the next flag. */
function isPath(value: string | boolean | undefined): value is string {
  return typeof value === "string" && /^[^-]/.test(value);
}
