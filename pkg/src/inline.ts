/** `remuda/inline`: the client in one file, worker and WebAssembly included, for where no bundler or server is to be told of either. */
import { WASM, WORKER } from "../generated/inline/parts.js";
import { clientApi } from "./cbqs/entry.js";

export * from "./cbqs/client-exports.js";

let script: string | null = null;

/** A content security policy must allow `worker-src blob:`. */
export const { init, connect, signOut, memberKey, generateMemberKey } = clientApi(unpack, () => {
  script ??= URL.createObjectURL(new Blob([WORKER], { type: "text/javascript" }));
  return new Worker(script, { type: "module" });
});

function unpack(): Response {
  const packed = Uint8Array.from(atob(WASM), (character) => character.charCodeAt(0));
  const bytes = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Response(bytes, { headers: { "content-type": "application/wasm" } });
}
