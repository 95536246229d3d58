/** Loads the pairing module in browsers. */
import init, * as glue from "../../generated/recovery/remuda_recovery.js";
import { RemudaError } from "../common/error.js";
import { lazily } from "../common/lazy.js";
import { compile } from "../common/wasm.js";

export const withRecovery = lazily(async () => {
  const url = new URL("../../generated/recovery/remuda_recovery_bg.wasm", import.meta.url);
  await init({ module_or_path: await compile(url) });
  return glue;
}, RemudaError.from);
