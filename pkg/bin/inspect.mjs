/** Shows what an audit file holds. It judges nothing: `remuda audit` does. */
import { parseArgs } from "node:util";

import { describe, explain, fieldLines, isExport, items, outline } from "remuda/inspect";
import { decodeFile } from "remuda/verify";

import { openFile } from "./audit-input.mjs";

export const USAGE = `remuda inspect FILE [--item N [--hex]] [--json]
  Shows what an audit file holds, without verifying it. --json has the whole ids.
  FILE                plain, gzip, hex or base64, or - for standard input
  --item N            show one item in full; --hex prints its bytes, for \`remuda verify\``;

/** The outline of a file, or one item of it in full. */
export async function run(args) {
  const options = { item: { type: "string" }, hex: { type: "boolean" }, json: { type: "boolean" } };
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options });
  if (positionals.length !== 1 || (values.hex && values.item === undefined)) throw new TypeError(USAGE);
  const given = (await openFile(positionals[0])).blob;
  if (await isExport(given)) throw new TypeError("This is an export. `remuda audit` shows its entries.");
  const { blob, format, problem } = await decodeFile(given);
  if (problem) console.error(`remuda: ${problem}`);
  else if (format !== "audit") console.error(`remuda: This is ${format.replace("-", " ")}. Use \`remuda audit\`.`);
  const seen = await outline(blob);
  if (values.item !== undefined) console.log(await itemText(blob, seen, values));
  else console.log(values.json ? asJson(seen) : outlineText(seen));
  return seen.head ? 0 : 2;
}

async function itemText(file, seen, { item, hex, json }) {
  const [row] = /^\d+$/.test(item) && item < seen.items ? await items(file, seen, Number(item), 1) : [];
  if (!row) throw new RangeError(`there is no item ${item}: the file has ${seen.items}`);
  const bytes = Buffer.from(await file.slice(row.offset, row.offset + row.length).arrayBuffer());
  if (hex) return bytes.toString("hex");
  const described = await describe(bytes);
  return json ? asJson({ ...row, ...described }) : described ? fieldLines(described.text) : `item ${row.item} does not decode`;
}

const asJson = (value) => JSON.stringify(value, (_, member) => (typeof member === "bigint" ? String(member) : member));

function outlineText({ head, items: count, fault, kinds, timeline, subscriptions, lanes, groups, snapshots }) {
  const lines = [];
  if (head) lines.push(`stream ${head.stream} of chain ${head.chainId}, by ${head.chainReads} chain reads`);
  lines.push(`${count} items: ${Object.entries(kinds).map(([kind, many]) => `${many} ${kind}`).join(", ")}`);
  if (fault) lines.push(`unreadable from ${fault.item === null ? "its head" : `item ${fault.item}`} on: ${fault.code}: ${explain(fault.code)}`);
  for (const row of subscriptions.rows) {
    lines.push(`item ${row.item}: subscription ${row.subscription}: ${row.lanes ?? "all"} lanes, ${row.source}, ${row.mode}`);
  }
  for (const row of timeline.rows) lines.push(`item ${row.item}: ${linkText(row)}${timeText(row.atMs)}`);
  for (const { lane, records, first, last } of lanes) lines.push(`lane ${lane}: ${records} records${first === null ? "" : `, ${first} to ${last}`}`);
  for (const { lane, group, receipts } of groups) lines.push(`group ${group} of lane ${lane}: ${receipts.total} receipts`);
  for (const { item, bytes, lane } of snapshots.rows) lines.push(`item ${item}: snapshot of ${lane ?? "the stream"}, ${bytes} bytes`);
  const missing = [timeline, subscriptions, snapshots].reduce((sum, { total, rows }) => sum + total - rows.length, 0);
  if (missing > 0) lines.push(`and ${missing} more: use --json, or --item`);
  // The stream's id stays whole, because `--stream` takes it.
  return lines.join("\n").replace(/\b[\da-f]{64}\b/g, (id) => (id === head?.stream ? id : `${id.slice(0, 8)}…`));
}

/** @type {(atMs: bigint) => string} */
function timeText(atMs) {
  const iso = new Date(Number(atMs)).toJSON();
  return iso ? `, at ${iso.slice(0, -5).replace("T", " ")} UTC` : "";
}

function linkText(link) {
  if (link.kind === "checkpoint") return `checkpoint of epoch ${link.epoch}: ${link.first} to ${link.last}, ${link.digest}`;
  if (link.kind === "transition") return `${link.transition} transition to epoch ${link.epoch}, ${link.digest}`;
  return `floor of ${link.of}: nothing before ${link.first}, ${link.digest}`;
}
