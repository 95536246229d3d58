/** `remuda/inline`: the client in one file, worker and WebAssembly included, for where no bundler or server is to be told of either. */
import { WASM, WORKER } from "../generated/inline/parts.js";
import { clientApi } from "./client/api.js";
import { unpackWasm } from "./common/packed.js";

export * from "./client/exports.js";

let script: string | null = null;

/** A content security policy must allow `worker-src blob:`. */
export const { init, connect, signOut, countUnsent, memberKey, generateMemberKey } = clientApi(() => unpackWasm(WASM), () => {
  script ??= URL.createObjectURL(new Blob([WORKER], { type: "text/javascript" }));
  return new Worker(script, { type: "module" });
});
