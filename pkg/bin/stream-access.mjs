// @ts-check
/** The flags with which `tail` and `watch` reach a stream. */
import { statSync } from "node:fs";

import { fileOrValue, TRUST_OPTIONS, TRUST_USAGE, trustRoot } from "./audit-input.mjs";

export const ACCESS_OPTIONS = /** @type {const} */ ({
  ...TRUST_OPTIONS,
  token: { type: "string" },
  grant: { type: "string" },
  key: { type: "string" },
  endpoint: { type: "string" },
  lanes: { type: "string" },
});

export const ACCESS_USAGE = `  URL                 an access endpoint or a development provider; with --grant, a chain node; default: REMUDA_URL
  --token TOKEN       for the access endpoint; default: REMUDA_TOKEN
  --grant FILE        your own grant, as bytes, hex or base64; the file is read again to renew it
  --key FILE          the holder's Ed25519 private key, as PEM, DER or hex
  --endpoint URL      with --grant: a provider on this machine, dialled without TLS
  --lanes LANE,...    default: every lane that the grant covers
${TRUST_USAGE}`;

/**
 * The signal is aborted by SIGINT or SIGTERM.
 * @param {Parameters<typeof trustRoot>[0] & { token?: string, grant?: string, key?: string, endpoint?: string, lanes?: string }} flags
 * @returns {Promise<import("remuda/monitor").StreamAccess & { signal: AbortSignal }>}
 */
export async function streamAccess(flags) {
  const { token = process.env.REMUDA_TOKEN, grant, key, endpoint, lanes } = flags;
  const first = grant && (await fileOrValue(grant));
  const isFile = grant && first instanceof Uint8Array && statSync(grant, { throwIfNoEntry: false })?.isFile();
  const access = {
    token,
    grant: isFile ? () => fileOrValue(grant) : first,
    key: key && (await fileOrValue(key)),
    endpoint,
    lanes: lanes?.split(","),
    trust: await trustRoot(flags),
  };
  const end = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => end.abort());
  return { ...access, signal: end.signal };
}
