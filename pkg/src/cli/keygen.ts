/// <reference types="node" />
import { writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { generateOwnerKeys } from "../admin/base/keys.js";
import { KEYS_FILE } from "./owner.js";

export const USAGE = `remuda keygen [--out FILE]
  Writes the secrets of a stream owner. It never overwrites a file.

  --out FILE            default ${KEYS_FILE}; - prints them`;

export async function run(args: string[]): Promise<number> {
  const { out } = parseArgs({ args, options: { out: { type: "string", default: KEYS_FILE } } }).values;
  const json = JSON.stringify(generateOwnerKeys(), null, 2);
  if (out !== "-") {
    await writeFile(out, `${json}\n`, { flag: "wx", mode: 0o600, flush: true }).catch(
      (error: NodeJS.ErrnoException) => {
        throw error.code === "EEXIST"
          ? new Error(`${out} exists, and its streams need it. Pass another --out.`)
          : error;
      },
    );
  }
  console.log(out === "-" ? json : `Wrote ${out}. Back it up, and keep it out of version control.`);
  return 0;
}
