/// <reference types="node" />
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import type { Verb } from "../admin.js";
import { decodeGrant, openStream, readStream, verifyGrant } from "../admin.js";
import { invalid, toHex } from "../common/arguments.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { readText } from "../node/defaults.js";
import { OWNER_OPTIONS, OWNER_USAGE, ownerOptions, printJson, withOwnerFiles } from "./owner.js";

export const USAGE = `remuda grant ACTION ... [OPTIONS]
  Issues, decodes and verifies grants.

  issue STREAM --holder HEX [--member-key HEX] [--verbs A,B] [--lane NAME]... [--group NAME] [--ttl-ms N]
        [--no-close-lanes] [--user ID]
  decode GRANT          prints its fields, unverified; GRANT is hex, or a file of hex
  verify GRANT          also checks it against the stream's current record

${OWNER_USAGE}`;

const OPTIONS = {
  ...OWNER_OPTIONS,
  holder: { type: "string" },
  "member-key": { type: "string" },
  verbs: { type: "string" },
  lane: { type: "string", multiple: true },
  group: { type: "string" },
  "ttl-ms": { type: "string" },
  user: { type: "string" },
  "no-close-lanes": { type: "boolean" },
} as const;

export async function run(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [action = "", subject = ""] = positionals;
  if (positionals.length !== 2 || !["issue", "decode", "verify"].includes(action)) throw new Error(`usage: ${USAGE}`);
  if (action === "issue") {
    const { holder, "member-key": memberKey, verbs, lane: lanes, group, "ttl-ms": ttlMs } = values;
    if (!holder) throw invalid("--holder", "the client's public key", holder);
    const admin = await openStream(await ownerOptions(await withOwnerFiles(values), subject));
    const grant = await admin.issueGrant({
      holderKey: holder,
      ...(memberKey !== undefined && { memberKey }),
      ...(verbs !== undefined && { verbs: verbs.toUpperCase().split(/\s*,\s*/) as Verb[] }),
      ...(lanes && { lanes }),
      ...(values.user !== undefined && { user: values.user }),
      ...(values["no-close-lanes"] && { closeLanes: false }),
      ...(group !== undefined && { group }),
      ...(ttlMs !== undefined && { ttlMs: Number(ttlMs) }),
    });
    console.log(bytesToHex(grant));
    return 0;
  }
  const hex = toHex((existsSync(subject) ? readText(subject) : subject).replace(/\s/g, ""));
  if (hex.length % 2 || /[^0-9a-f]/.test(hex)) throw invalid("GRANT", "hex, or a file of hex", subject);
  const fields = await decodeGrant(hexToBytes(hex));
  if (action === "verify") {
    const { context, streamId } = fields;
    const { stream } = await readStream({ node: values.node, providerKey: values["provider-key"], context, streamId });
    await verifyGrant(hexToBytes(hex), { context, stream });
  }
  printJson(fields);
  return 0;
}
