/** What the manual promises of each engine. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Engine } from "../../support/machine.mjs";
import { ROOT } from "./root.js";

/** What the table of the manual says of an engine, by the first word of each row. */
export function documented(engine: Engine): Record<string, string> {
  const lines = readFileSync(join(ROOT, "pkg/docs/reference/platforms.md"), "utf8").split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  const head = lines.findIndex((cells) => cells.includes("Chromium") && cells.includes("Firefox"));
  const column = lines[head]!.findIndex((cell) => cell.toLowerCase().startsWith(engine));
  const rows = lines.slice(head + 2);
  const end = rows.findIndex((cells) => cells.length < 2);
  return Object.fromEntries(rows.slice(0, end).map((cells) => [cells[1]!.split(/\W/)[0]!, cells[column]!]));
}
