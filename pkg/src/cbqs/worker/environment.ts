/** The WebAssembly and the cryptography that a stream's service uses. */
import {
  Client,
  initSync,
  networkChanged,
  useKernels,
  x25519,
  x25519PublicKey,
} from "../../../generated/client/remuda_client.js";
import { accelerate } from "../../common/simd.js";
import type { MemberKey } from "../../keys/agreement.js";
import { agree } from "../../keys/agreement.js";
import type { Vault } from "../../keys/member-vault.js";
import { FORGETFUL, vault } from "../../keys/member-vault.js";
import type { ServiceContext } from "../../runtime/service.js";

export interface Environment {
  load(context: ServiceContext): Promise<Pick<typeof Client, "open" | "removeLeftovers" | "unsentLanes">>;
  networkChanged(): void;
  sign(key: CryptoKey, digest: Uint8Array): Promise<Uint8Array>;
  agree(key: MemberKey, publicKey: Uint8Array): Promise<Uint8Array>;
  vault(name: string, context: ServiceContext): Promise<Vault>;
  /** Wraps data keys on their way to other tabs. */
  transferKey(context: ServiceContext): Promise<CryptoKey>;
}

export const workerEnvironment: Environment = {
  async load(context) {
    // The page compiles the module once for all its workers.
    initSync({ module: await context.callPage<WebAssembly.Module>("wasm") });
    await accelerate(useKernels);
    return Client;
  },
  networkChanged,
  sign: async (key, digest) => new Uint8Array(await crypto.subtle.sign("Ed25519", key, new Uint8Array(digest))),
  agree: (key, publicKey) => agree(key, publicKey, async () => ({ x25519, x25519PublicKey })),
  vault: (name, context) =>
    context.callPage<CryptoKey>("transferKey").then(
      (key) => {
        // Only the page opens the key store.
        const get = (entry: string): Promise<unknown> => context.callPage("vault", "get", entry);
        return vault({ get, put: (entry, value) => context.callPage("vault", "put", entry, value) }, key, name);
      },
      // This browser stores no key, so every start follows the key stream again.
      () => FORGETFUL,
    ),
  transferKey: (context) => context.callPage("transferKey"),
};
