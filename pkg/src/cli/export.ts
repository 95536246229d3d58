/// <reference types="node" />
import { openAsBlob } from "node:fs";
import { open, rename, rm, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { openStream } from "../admin.js";
import { connect } from "../index.js";
import { type ExportReport, exportEntries } from "../inspect.js";
import { toPublicKey } from "../verify/bytes.js";
import { OWNER_OPTIONS, OWNER_USAGE, ownerOptions, withOwnerFiles } from "./owner.js";

export const USAGE = `remuda export STREAM|URL --out FILE [--lanes LANE,...] [--documents NAME,...] [--all] [--from DATE | --after FILE] [--to DATE] [--files]
  Exports entries for an outside auditor, with proof that none is missing. Anyone who has the file can read them.

  STREAM                your own stream, by name or id
  URL                   an access endpoint, to export as a member
  --token TOKEN         for the access endpoint; default REMUDA_TOKEN
  --documents NAME,...  Yjs documents, whose text is whole also with --from or --after
  --all                 every lane of the stream; --lanes and --documents then give their names
  --from, --to DATE     a whole day in UTC, such as 2027-03-31, or a time such as 2027-03-31T12:00+02:00
  --after FILE          starts where this earlier export or recording ends
  --files               includes the attached files
  --allow-unused        exports a lane or document that was never used as empty, instead of failing
  --json                prints the report, whose \`subject\` has the keys for the auditor
${OWNER_USAGE}
  Exit codes: 0 complete, 3 could not run, 4 saved but incomplete.`;

const DAY_MS = 86_400_000;
const DATE = /^(\d{4}-\d\d-\d\d)(T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/;

function toDate(flag: "from" | "to", text: string | undefined): Date | undefined {
  if (text === undefined) return undefined;
  const [[, day, time], ms] = [DATE.exec(text) ?? [], Date.parse(text)];
  // `Date` takes 30 February for a day in March.
  if (!day || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day))
    throw new TypeError(`--${flag} must be a date such as 2027-03-31 or 2027-03-31T12:00Z, not "${text}"`);
  return new Date(flag === "to" && !time ? ms + DAY_MS : ms);
}

/** Yjs, if it is installed. */
export function optionalYjs(): Promise<object | undefined> {
  return import("yjs").catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ERR_MODULE_NOT_FOUND") throw error;
    return undefined;
  });
}

export async function run(args: string[]): Promise<number> {
  const [text, list, flag] = [{ type: "string" }, { type: "string", multiple: true }, { type: "boolean" }] as const;
  const own = { out: text, token: text, from: text, after: text, to: text, lanes: list, documents: list };
  const options = { ...OWNER_OPTIONS, ...own, all: flag, files: flag, "allow-unused": flag, json: flag };
  const { values, positionals } = parseArgs({ args, allowPositionals: true, options });
  const [[source], { out, files, token = process.env.REMUDA_TOKEN }] = [positionals, values];
  if (!source || positionals.length > 1 || !out) throw new TypeError(`usage: ${USAGE}`);
  if (!values.all && !values.lanes && !values.documents)
    throw new TypeError("choose the entries with --lanes, --documents or --all");
  const [lanes, documents] = [values.lanes, values.documents].map((given) =>
    given?.flatMap((names) => names.split(",")).map((name) => name.trim()),
  );
  const period = { from: toDate("from", values.from), to: toDate("to", values.to) };
  if (values.after !== undefined && !(await stat(values.after)).isFile())
    throw new TypeError("--after must be a file: an export or a recording");
  if (values.after && resolve(values.after) === resolve(out))
    throw new TypeError("--out would replace the file of --after, whose entries the new export does not have");
  const after = values.after ? await openAsBlob(values.after) : undefined;
  // The report then says whether the period has cut a document.
  const yjs = files || after || period.from ? await optionalYjs() : undefined;
  const remuda = /^https?:\/\//i.test(source)
    ? await connect(source, token ? { token } : {})
    : await (await openStream(await ownerOptions(await withOwnerFiles(values), source))).connect();
  // A failed export must not replace an earlier one.
  const [partial, end] = [`${out}.${process.pid}.partial`, new AbortController()];
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => end.abort());
  try {
    const file = await open(partial, "wx", 0o600);
    const report = await exportEntries(remuda, {
      ...(values.all ? { lanes: "all", names: lanes } : { lanes }),
      documents,
      ...period,
      after,
      files,
      allowUnused: values["allow-unused"],
      yjs,
      signal: end.signal,
      write: (chunk) => file.appendFile(chunk),
    }).finally(() => file.close());
    const [pinned, actual] = [values["provider-key"], report.subject?.providerKey];
    if (pinned && toPublicKey(pinned, "--provider-key") !== actual)
      throw new Error(`the provider's key is ${actual}, not that of --provider-key`);
    await rename(partial, out);
    console.log(values.json ? JSON.stringify(report) : summary(report, out));
    return report.result === "verified" ? 0 : 4;
  } finally {
    await Promise.all([rm(partial, { force: true }), remuda.close()]);
  }
}

function summary({ headline, problems, notices, entries, subject }: ExportReport, path: string): string {
  const { streamId, providerKey, authority, erasureKey } = subject ?? {};
  const ownerKey = authority ? ` --authority ${authority}` : erasureKey ? ` --erasure-key ${erasureKey}` : "";
  return [
    `Saved ${path}. ${headline}.`,
    ...problems,
    ...notices,
    ...(entries === 0 ? ["If you expected entries, check the dates."] : []),
    "Give the auditor these keys by another route than the file:",
    `  --stream ${streamId} --provider-key ${providerKey}${ownerKey}`,
  ].join("\n");
}
