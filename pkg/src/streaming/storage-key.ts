/** The key that encrypts stored topics. It is stored only wrapped, under a key that no script can export. */
import { RemudaError } from "../common/error.js";
import { transferKey } from "../keys/member-vault.js";
import { UserStore } from "../keys/user-store.js";
import { unwrap, type Wrapped, wrap } from "../keys/wrapping.js";
import type { ServiceContext, ServiceOptions } from "../runtime/service.js";

const KEY_BYTES = 32;

/** Loads or creates the user's key. Resolves to null, and reports it, in a browser that cannot store a `CryptoKey`. */
export async function storageKey(options: ServiceOptions, context: ServiceContext): Promise<Uint8Array | null> {
  const rows = new UserStore(options).table();
  const entry = rows.entry("topics");
  const wrapping = await transferKey().catch((thrown: unknown) => {
    if (RemudaError.from(thrown).code !== "client/key-not-kept") throw thrown;
    const meaning = "This browser cannot store a non-extractable key, so topics are not encrypted at rest.";
    context.report(new RemudaError({ code: "client/key-not-kept", remedy: "surface", meaning }));
  });
  if (!wrapping) return null;
  if (!(await rows.get("topics"))) {
    const fresh = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
    await rows.add("topics", { version: 1, ...(await wrap(wrapping, fresh, entry)) });
  }
  // Another tab may have added its key first.
  return unwrap(wrapping, (await rows.get("topics")) as Wrapped, entry).catch((thrown: unknown) => {
    throw RemudaError.client("client/key-not-kept", "the key of the stored topics", thrown);
  });
}
