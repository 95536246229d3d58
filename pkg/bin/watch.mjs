// @ts-check
/** Verifies a stream continuously, and keeps its recording and position in a folder. */
import { mkdir, open, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { watch } from "remuda/monitor";
import { RemudaError } from "remuda/verify";

import { shownUrl, urlArgument } from "../dist/cli/address.js";
import { positive } from "./audit-input.mjs";
import { printable, resultLine } from "./audit-summary.mjs";
import { parseKeyArguments } from "./key-arguments.mjs";
import { ACCESS_OPTIONS, ACCESS_USAGE, streamAccess } from "./stream-access.mjs";

export const USAGE = `remuda watch [URL] [--data DIR] [--json]
  Verifies a stream until it is interrupted or finds a violation. Reports stalls and rollbacks.
${ACCESS_USAGE}
  --data DIR          holds the position and the recording; default: remuda-watch
  --segment SECONDS   save at least this often; default: 60
  --stall SECONDS     how long the provider may be unreachable; default: 30
  --idle SECONDS      also report a stall after this long without a record
  --for SECONDS       stop after this long
  --strict            changes nothing, because every watch is strict
  Exit codes: 0 verified against your trust root, 1 violation or rollback, 3 could not run, 4 not verified or stalled.`;

/** @type {(args: string[]) => Promise<number>} */
export async function run(args) {
  const { values, positionals } = parseKeyArguments(args, {
    ...ACCESS_OPTIONS,
    data: { type: "string", default: "remuda-watch" },
    segment: { type: "string" },
    stall: { type: "string" },
    idle: { type: "string" },
    for: { type: "string" },
    strict: { type: "boolean" },
    json: { type: "boolean" },
  });
  const url = urlArgument(positionals, USAGE);
  const { data } = values;
  const [segmentMs, stallMs, idleMs, durationMs] = /** @type {const} */ (["segment", "stall", "idle", "for"]).map(
    (name) => {
      const seconds = positive(name, values[name]);
      return seconds && seconds * 1000;
    },
  );
  let count = 0;

  /** @type {(event: import("remuda/monitor").WatchEvent) => Promise<void>} */
  async function onEvent(event) {
    if (event.type === "started") await mkdir(data, { recursive: true });
    const time = new Date().toISOString();
    const bytes = "file" in event ? event.file : "position" in event && event.position;
    const saved = bytes
      ? await store(data, `${time.replace(/[-:.]/g, "")}-${++count}-${event.type}.audit`, bytes)
      : undefined;
    const address = ["stall", "warning"].includes(event.type) ? shownUrl(values.endpoint ?? url) : undefined;
    const words = [
      time,
      `${event.type}:`,
      "code" in event && `${event.code}:`,
      event.message,
      address && `(${address})`,
      "isSigned" in event && event.isSigned && "Its own signatures prove this.",
      saved && `Saved ${saved}`,
    ];
    console.log(
      values.json
        ? JSON.stringify({ time, ...event, address, file: saved, position: undefined })
        : printable(words.filter(Boolean).join(" ")),
    );
  }

  /** @type {import("remuda/monitor").MonitorState} */
  const state = {
    get: (key) =>
      readFile(join(data, `${key}.json`), "utf8").catch((error) =>
        error.code === "ENOENT" ? null : Promise.reject(error),
      ),
    set: (key, value) => store(data, `${key}.json`, value),
  };
  try {
    const summary = await watch(url, {
      ...(await streamAccess(values)),
      state,
      onEvent,
      segmentMs,
      stallMs,
      idleMs,
      durationMs,
    });
    console.log(values.json ? JSON.stringify({ type: "ended", ...summary }) : resultLine(summary.result));
    if (summary.result === "violations") return 1;
    return summary.result === "verified" && !summary.isStalled ? 0 : 4;
  } catch (error) {
    if (!RemudaError.is(error) || !error.code.startsWith("verify/") || error.remedy !== "halt") throw error;
    await onEvent({
      type: "violation",
      code: error.code,
      message: error.toFailure().meaning,
      isSigned: false,
      position: null,
    });
    return 1;
  }
}

/** Writes a file whole or not at all, and syncs it. Returns its path. @type {(folder: string, name: string, content: string | Uint8Array) => Promise<string>} */
async function store(folder, name, content) {
  const [partial, path] = [join(folder, `.${process.pid}.partial`), join(folder, name)];
  await writeFile(partial, content, { flush: true, mode: 0o600 });
  await rename(partial, path);
  // Windows cannot sync a folder.
  if (process.platform === "win32") return path;
  const handle = await open(folder);
  await handle.sync().finally(() => handle.close());
  return path;
}
