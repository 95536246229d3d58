/** The keys of the samples, which replace the page's trust root. `crate/testkit/src/samples` signs the files. */
import type { SnapshotTrustRoot } from "remuda/verify";
import type { Opened } from "./audit-view.js";
import type { VerdictWords } from "./words.js";

const FAST: SnapshotTrustRoot = { providerKey: "ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421eea691446d22c" };
const STANDARD: SnapshotTrustRoot = {
  providerKey: "dc454071484859c0c338d04c3765661a975d2985964c2783a59bd3c5d0552265",
  applicationKey: "d0cd0780766e691d15c27234029f7005a151bc1587200918fb47ae793309818e",
};

const KEYS: Record<string, SnapshotTrustRoot> = {
  "honest-fast.audit": FAST,
  "withheld-record.audit": FAST,
  "altered-record.audit": FAST,
  "forged-checkpoint.audit": FAST,
  "skipped-batch.audit": FAST,
  "hidden-restart.audit": FAST,
  "false-absence.audit": FAST,
  "two-histories.audit": FAST,
  "rolled-back.audit": FAST,
  "floor-fell.audit": FAST,
  "cut-off.audit": FAST,
  "honest-standard.audit": STANDARD,
  "honest-group.audit": STANDARD,
  "honest-snapshot.audit": STANDARD,
  "dropped-record.audit": STANDARD,
  "false-refusal.audit": STANDARD,
  "group-gap.audit": STANDARD,
  "altered-snapshot.audit": STANDARD,
  "two-receipts.audit": STANDARD,
  "two-leases.audit": STANDARD,
};

const NOTE = "The key came with this sample. For your own files, get it from the stream’s owner.";

/** Says whose key has confirmed the result. */
export const ofSample = (words: VerdictWords): VerdictWords => ({
  ...words,
  title: words.tone === "good" ? "Verified against the sample’s key" : words.title,
  lead: `${words.lead} ${NOTE}`,
});

/** A sample that is about no provider gets an empty trust root. */
export function keysOfSample(file: string): Pick<Opened, "sampleKeys" | "scope"> {
  const sampleKeys = KEYS[file];
  return sampleKeys ? { sampleKeys, scope: ofSample } : { sampleKeys: {} };
}
