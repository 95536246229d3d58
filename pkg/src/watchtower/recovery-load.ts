/** Loads the pairing module. */
import { compileWasm } from "#platform/wasm";
import init, * as glue from "../../generated/recovery/remuda_recovery.js";
import { RemudaError } from "../common/error.js";
import { lazily } from "../common/lazy.js";

export const withRecovery = lazily(async () => {
  const url = (): URL => new URL("../../generated/recovery/remuda_recovery_bg.wasm", import.meta.url);
  await init({ module_or_path: await compileWasm("recovery", url) });
  return glue;
}, RemudaError.from);
