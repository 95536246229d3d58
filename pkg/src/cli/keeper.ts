/// <reference types="node" />
import { parseArgs } from "node:util";
import { connect } from "../index.js";
import { logOutages, urlArgument } from "./address.js";

export const USAGE = `remuda keeper [URL] [--token TOKEN] [--interval SECONDS]
  Publishes snapshots of Yjs documents whose authors have left, until it is interrupted. It needs the package yjs.

  URL                 an access endpoint that grants APPEND, CONSUME and REPLAY; default: REMUDA_URL
  --token TOKEN       for the access endpoint; default: REMUDA_TOKEN
  --interval SECONDS  between two rounds; default: 10`;

export async function run(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { token: { type: "string" }, interval: { type: "string" } },
  });
  const url = urlArgument(positionals, USAGE);
  const { token = process.env.REMUDA_TOKEN, interval = "10" } = values;
  if (!(Number(interval) > 0)) throw new TypeError(`--interval must be a positive number of seconds, not ${interval}`);
  await import("yjs").catch((cause) => {
    throw new Error("the keeper needs Yjs: run `npm install yjs`", { cause });
  });
  const { keepDocuments } = await import("../yjs-keeper.js");
  const remuda = await connect(url, token ? { token } : {});
  const end = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => end.abort());
  remuda.addEventListener("failure", ({ detail: { failure } }) => console.error(`${failure.code}: ${failure.meaning}`));
  logOutages(remuda, url);
  console.log(`keeping the documents of ${url}`);
  await keepDocuments(remuda, {
    signal: end.signal,
    intervalMs: Number(interval) * 1_000,
    onSnapshot: (lane) => console.log(`lane ${lane}: snapshot up to date`),
    onError: (error, lane) => console.error(lane ? `lane ${lane}: ${error.message}` : error.message),
  }).finally(() => remuda.close({ discard: true }));
  return 0;
}
