/** Lets a first visit ask for access while its new keys are still on their way to the disk. */
import { RemudaError } from "../common/error.js";

/**
 * `load` reads or makes a key. It calls `onAdded` when the database has taken a new one, so no other tab can add its own.
 * `early` resolves then. `stored` resolves after the commit and the test of the key, and the client must not open before.
 */
export function deviceKey<Key extends { publicKey: Uint8Array }>(
  load: (onAdded: (key: Key) => void) => Promise<Key>,
  isUrgent: unknown,
): { early: Promise<Key>; stored: Promise<void> } {
  let use: (key: Key) => void;
  const loading = load((key) => isUrgent && use(key));
  const early = Promise.race([loading, new Promise<Key>((resolve) => (use = resolve))]);
  const stored = Promise.all([early, loading]).then(([used, found]) => {
    if (`${used.publicKey}` !== `${found.publicKey}`)
      throw RemudaError.client("client/key-store", "another tab has replaced the new key");
  });
  // A start that fails earlier reports its own error.
  void Promise.allSettled([stored]);
  return { early, stored };
}
