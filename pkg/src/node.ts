/** `remuda` in Node.js. Storage is in memory, so every start begins with what the provider serves first. */
import { clientApi } from "./cbqs/entry.js";
import { readWasm } from "./node/files.js";
import { spawn } from "./node/spawn.js";

export * from "./cbqs/client-exports.js";

export const { init, connect, signOut, memberKey, generateMemberKey } = clientApi(
  () => readWasm("client"),
  spawn,
  true,
);
