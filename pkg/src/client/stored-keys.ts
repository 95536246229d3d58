/** The keys that an application asks for by name. An interrupted sign-out finishes first, because it may delete them. */
import { abortable } from "../common/abort.js";
import type { KeyOptions } from "../common/profile.js";
import { type HolderKey, holderKey as storedHolderKey } from "../keys/holder-key.js";
import { settleIfUsed } from "../runtime/sign-out/sessions.js";

/** `connect(url)` passes `onAdded`. It reads the keys and the sessions at the same time. */
export function afterSignOuts<Key>(options: KeyOptions, read: () => Promise<Key>): Promise<Key> {
  return abortable(options, async () => {
    // A device that refuses its storage refuses the key too, and `read` reports that.
    if (!options.onAdded) await Promise.allSettled([settleIfUsed(options.profile ?? globalThis)]);
    return read();
  });
}

/**
 * The holder key of that name, made at the first call and kept in a database of its own. Two tabs that call at once get the same one.
 *
 * Browsers have lost keys that they said they stored, so what comes back is tried: it has to make a signature that its public key verifies.
 *
 * @throws {RemudaError} `client/no-ed25519` if the browser lacks Ed25519; `client/key-not-kept` when the stored key is gone or does not sign;
 *   `client/key-store` when IndexedDB refuses; the reason of `signal`.
 */
export function holderKey(name = "default", options: KeyOptions = {}): Promise<HolderKey> {
  return afterSignOuts(options, () => storedHolderKey(name, options));
}
