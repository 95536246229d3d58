/** Receives a CBQS stream, verifies it in WebAssembly, and keeps it durably in the browser with its position. */
import { clientApi } from "./client/api.js";

export * from "./client/exports.js";

export const { init, connect, signOut, memberKey, generateMemberKey } = clientApi(
  () => new URL("../generated/client/remuda_client_bg.wasm", import.meta.url),
  () => new Worker(new URL("./worker.js", import.meta.url), { type: "module" }),
);
