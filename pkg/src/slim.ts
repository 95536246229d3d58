/** `remuda/slim`: the client without a reference to its WebAssembly, for whoever serves `remuda/client.wasm` in a way of their own. */
import { clientApi } from "./client/api.js";
import { startWorker } from "./spawn.js";

export * from "./client/exports.js";

export const { init, connect, signOut, countUnsent, memberKey, generateMemberKey } = clientApi(null, startWorker);
