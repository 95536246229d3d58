/** The key that encrypts stored topics. It is stored only wrapped, under a key that no script can export. */
import { RemudaError } from "../common/error.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";
import { unwrap, type Wrapped, wrap, wrappingKey } from "../keys/wrapping.js";
import type { ServiceContext, ServiceOptions } from "../runtime/service.js";

const KEY_BYTES = 32;

/** Loads or creates the user's key. Resolves to null, and reports it, in a browser that cannot store a `CryptoKey`. */
export function storageKey({ database, user }: ServiceOptions, context: ServiceContext): Promise<Uint8Array | null> {
  // `signOut` deletes every entry with this prefix.
  const name = `${userPrefix(database, user ?? "default")}topics`;
  return withVaultStore(async (store) => {
    const wrapping = await wrappingKey(store, "wrapping");
    if (!wrapping) {
      const meaning = "This browser cannot store a non-extractable key, so topics are not encrypted at rest.";
      context.report(new RemudaError({ code: "client/key-not-kept", remedy: "surface", meaning }));
      return null;
    }
    if (!(await store.get(name))) {
      const fresh = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
      await store.add(name, { version: 1, ...(await wrap(wrapping, fresh, name)) });
    }
    // Another tab may have added its key first.
    const wrapped = (await store.get(name)) as Wrapped;
    return unwrap(wrapping, wrapped, name).catch((thrown: unknown) => {
      throw RemudaError.client("client/key-not-kept", "the key of the stored topics", thrown);
    });
  });
}
