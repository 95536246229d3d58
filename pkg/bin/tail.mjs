/** Follows a stream and prints what comes, verified unless it is told otherwise. */
import { once } from "node:events";

import { logOutages, urlArgument } from "../dist/cli/address.js";
import { openStream } from "../dist/monitor/access.js";
import { connect } from "../dist/node.js";
import { withVerifier } from "../dist/verify/load-node.js";
import { positive } from "./audit-input.mjs";
import { ACCESS_OPTIONS, ACCESS_USAGE, streamAccess } from "./stream-access.mjs";
import { parseKeyArguments } from "./key-arguments.mjs";

export const USAGE = `remuda tail [URL] [--unverified] [--count N] [--json]
  Prints verified records: new ones of a fast stream, and all retained ones of a standard stream.
${ACCESS_USAGE}
  --unverified        print records of a fast stream as they come, before any proof
  --count N           stop after N items`;

/** Printed items are deleted from memory in steps of this many. */
const PRUNE_EVERY = 256n;

const hex = (bytes) => Buffer.from(bytes).toString("hex");

/** Prints until the stream ends, a count is reached, or the process is interrupted. */
export async function run(args) {
  const options = { ...ACCESS_OPTIONS, count: { type: "string" }, unverified: { type: "boolean" }, json: { type: "boolean" } };
  const { values, positionals } = parseKeyArguments(args, options);
  const url = urlArgument(positionals, USAGE);
  let left = positive("count", values.count) ?? Infinity;
  const access = await streamAccess(values);
  const { signal } = access;
  const { remuda, spec } = await withVerifier((verifier) => openStream(connect, verifier, url, access));
  logOutages(remuda, values.endpoint ?? url);
  try {
    // A standard record arrives with its receipt, so there is nothing to print earlier.
    const isEarly = values.unverified && spec.verification !== "receipts";
    for await (const item of isEarly ? remuda.tail({ lanes: spec.lanes, signal }) : verified(remuda, spec, signal)) {
      if (!process.stdout.write(`${values.json ? asJson(item) : asText(item)}\n`)) await once(process.stdout, "drain", { signal });
      if (--left <= 0) break;
    }
  } catch (error) {
    if (!signal.aborted && error.code !== "EPIPE") throw error;
  } finally {
    await remuda.close();
  }
  return 0;
}

/** Expired records appear as a gap item. */
async function* verified(remuda, spec, signal) {
  for (let after = 0n; ; ) {
    const subscription = remuda.subscribe({ ...spec, after, signal });
    try {
      for await (const item of subscription) {
        yield item;
        after = item.item;
        if (after % PRUNE_EVERY === 0n) await subscription.prune({ through: after });
      }
      return;
    } catch (error) {
      if (error.code !== "provider/cursor-too-old") throw error;
      await subscription.acceptGap({ signal });
    }
  }
}

function asJson(item) {
  return JSON.stringify(item, (_, value) =>
    typeof value === "bigint" ? String(value) : value instanceof Uint8Array ? hex(value) : value,
  );
}

/** Text where it is text, else hex. */
function asText(item) {
  if (!("record" in item)) return `${item.kind}: ${asJson(item)}`;
  const place = `${item.brokerEpoch === undefined ? "" : `${item.brokerEpoch}:`}${item.sequence}`;
  let payload = item.sealed ?? hex(item.payload);
  try {
    payload = item.sealed ?? JSON.stringify(new TextDecoder("utf-8", { fatal: true }).decode(item.payload));
  } catch {}
  const author = item.authorship ? ` [${item.author === null ? item.authorship : `by ${JSON.stringify(item.author)}`}]` : "";
  return `${place} ${item.lane.slice(0, 8)} ${item.assurance}${author} ${payload}`;
}
