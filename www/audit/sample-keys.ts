/** The provider keys of the honest samples. `crate/testkit/src/samples` signs them. */
import type { TrustRoot } from "remuda/verify";
import type { Opened } from "./audit-view.js";
import type { VerdictWords } from "./words.js";

const FAST: TrustRoot = { providerKey: "ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421eea691446d22c" };
const STANDARD: TrustRoot = { providerKey: "dc454071484859c0c338d04c3765661a975d2985964c2783a59bd3c5d0552265" };

const KEYS: Record<string, TrustRoot> = {
  "honest-fast.audit": FAST,
  "honest-standard.audit": STANDARD,
  "honest-group.audit": STANDARD,
  "honest-snapshot.audit": STANDARD,
};

const NOTE = "The key came with this sample. For your own files, get it from the stream’s owner.";

/** Says whose key has confirmed the result. */
export const ofSample = (words: VerdictWords): VerdictWords => ({
  ...words,
  title: words.tone === "good" ? "Verified against the sample’s key" : words.title,
  lead: `${words.lead} ${NOTE}`,
});

export function keysOfSample(file: string): Pick<Opened, "sampleKeys" | "scope"> {
  const sampleKeys = KEYS[file];
  return sampleKeys ? { sampleKeys, scope: ofSample } : {};
}
