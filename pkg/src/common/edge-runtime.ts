import { CommonError } from "./common-error.js";

/** Cloudflare's workerd and Vercel's Edge runtime start no threads, and compile WebAssembly only at deployment. */
export function refuseEdgeRuntime(): void {
  if (!("WebSocketPair" in globalThis || typeof Reflect.get(globalThis, "EdgeRuntime") === "string")) return;
  const meaning =
    "Cloudflare Workers (workerd) and edge runtimes cannot compile WebAssembly or start threads. Run this code in Node.";
  throw new CommonError({ code: "client/wasm-forbidden", remedy: "fix-request", meaning });
}
