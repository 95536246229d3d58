import type { KeyStore } from "../keys/key-store.js";
import type { ServiceContext } from "../runtime/service.js";

/** The user's key store. Only the page opens it. */
export function pageStore(context: ServiceContext): Pick<KeyStore, "get" | "put" | "names"> {
  return {
    get: (name) => context.callPage("keyStore", "get", name),
    put: (name, value) => context.callPage("keyStore", "put", name, value),
    names: (prefix) => context.callPage("keyStore", "names", prefix),
  };
}
