/// <reference types="node" />
/** `remuda/watchtower/recovery` in Node.js, whose `fetch` reads no files. */
import { readFile } from "node:fs/promises";
import init, * as glue from "../generated/recovery/remuda_recovery.js";
import { recoveryApi } from "./watchtower/recovery-api.js";

export { RemudaError } from "./common/error.js";
export type { WrappedDek } from "./watchtower/recovery-api.js";

export const { unwrapContentKey } = recoveryApi(async () => {
  await init({ module_or_path: await readFile(new URL("../generated/recovery/remuda_recovery_bg.wasm", import.meta.url)) });
  return glue;
});
