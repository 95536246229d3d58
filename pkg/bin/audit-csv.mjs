// @ts-check
/** The `--csv` flag of `remuda audit`. Each row shows the result, so the entries wait in a temporary file until it is known. */
import { createReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";

import { csvLine } from "remuda/inspect";

import { temporaryPath } from "./audit-input.mjs";

/** @import { ExportEntry, ExportReport } from "remuda/inspect" */
/** @typedef {{ add(entry: ExportEntry): Promise<void>, save(report: ExportReport): Promise<void> }} Sheet */

/** It opens the file at once, so that a wrong path fails before the audit. @type {(path: string) => Promise<Sheet>} */
export async function openSheet(path) {
  const sheet = await open(path, "w", 0o600);
  const spoolPath = temporaryPath();
  const spool = await open(spoolPath, "w", 0o600);
  return {
    // In hexadecimal, no character of an entry ends its line.
    add: (entry) => spool.appendFile(`${Buffer.from(JSON.stringify(entry)).toString("hex")}\n`),
    async save(report) {
      await spool.close();
      await pipeline(lines(spoolPath, report), sheet.createWriteStream());
    },
  };
}

/** @type {(spoolPath: string, report: ExportReport) => AsyncGenerator<string>} */
async function* lines(spoolPath, report) {
  yield csvLine(undefined, report);
  for await (const line of createInterface(createReadStream(spoolPath)))
    yield csvLine(JSON.parse(Buffer.from(line, "hex").toString()), report);
  for (const text of report.erasures) yield csvLine(text);
}
