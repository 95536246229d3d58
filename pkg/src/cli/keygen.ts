/// <reference types="node" />
import { writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { generateOwnerKeys } from "../admin/base/keys.js";
import { KEYS_FILE, projectKeyFile } from "../node/defaults.js";
import { PRIVATE_FOLDER } from "../node/file-names.js";
import { createPrivateFolder, ignoreFile } from "../node/private-files.js";

export const USAGE = `remuda keygen [--out FILE]
  Writes the secrets of a stream owner. It never overwrites a file.

  --out FILE            default ${KEYS_FILE}; - prints them`;

export async function run(args: string[]): Promise<number> {
  const { values } = parseArgs({ args, options: { out: { type: "string" } } });
  const out = values.out ?? projectKeyFile();
  const json = JSON.stringify(generateOwnerKeys(), null, 2);
  if (out === "-") {
    console.log(json);
    return 0;
  }
  if (out === KEYS_FILE) createPrivateFolder(PRIVATE_FOLDER);
  await writeFile(out, `${json}\n`, { flag: "wx", mode: 0o600, flush: true }).catch((error: NodeJS.ErrnoException) => {
    throw error.code === "EEXIST" ? new Error(`${out} exists, and its streams need it. Pass another --out.`) : error;
  });
  ignoreFile(out);
  console.log(`Wrote ${out}. Back it up.`);
  return 0;
}
