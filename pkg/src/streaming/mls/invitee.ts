/** Finding the key package of an installation to invite. */

import { Installation } from "../../../generated/mls/remuda_mls.js";
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import { Backoff } from "../../common/backoff.js";
import { isTrap, RemudaError } from "../../common/error.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { mlsError } from "./errors.js";
import { type BackendRow, fromWasm, type Invitation } from "./records.js";

const PAGE_ROWS = 100;
/** Bounds the search behind an invalid key package. */
const MAX_PAGES = 100;
/** How long one call waits for the backend's rate limit. */
const RATE_WAIT_MS = 120_000;

/** The installation's newest valid key package. A backend that checks no signatures lets anyone publish an invalid one. */
export async function fetchInvitation(topics: Topics, installation: string): Promise<Invitation> {
  const newest = await withinRate(() => topics.fetchKeyPackage(hexToBytes(installation)));
  if (!newest) throw mlsError("processor/no-key-package", installation);
  const checked = check(newest, installation);
  if (typeof checked !== "string") return checked;
  let found: Invitation | undefined;
  for (let pages = 0, after = 0n; pages < MAX_PAGES; pages++) {
    const rows: BackendRow[] = await withinRate(() => topics.queryAfter(`03${installation}`, after, PAGE_ROWS));
    if (rows.length === 0) break;
    for (const { sequenceId, payload } of rows) {
      const older = check(payload, installation);
      if (typeof older !== "string") found = older;
      after = sequenceId;
    }
  }
  if (!found) throw mlsError("processor/key-package-invalid", `${installation}: ${checked}`);
  return found;
}

async function withinRate<T>(call: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + RATE_WAIT_MS;
  const backoff = new Backoff({ firstMs: 1_000, longestMs: 16_000 });
  for (;;) {
    try {
      return await call();
    } catch (thrown) {
      if (!RemudaError.from(thrown).message.includes("RESOURCE_EXHAUSTED") || performance.now() > endMs) throw thrown;
      await backoff.wait();
    }
  }
}

/** Returns the invitation, or why the key package is invalid. */
function check(keyPackage: Uint8Array, installation: string): Invitation | string {
  try {
    const member = fromWasm(Installation.ownerOf(keyPackage));
    if (member.installation !== installation) return `it is signed by ${member.installation}`;
    return { member, keyPackage: bytesToHex(keyPackage) };
  } catch (thrown) {
    if (isTrap(thrown)) throw thrown;
    return String(thrown);
  }
}
