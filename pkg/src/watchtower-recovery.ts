/** `remuda/watchtower/recovery` in browsers: the pairing, in an artefact of its own. */
import init, * as glue from "../generated/recovery/remuda_recovery.js";
import { recoveryApi } from "./watchtower/recovery-api.js";
import { compile } from "./common/wasm.js";

export { RemudaError } from "./common/error.js";
export type { WrappedDek } from "./watchtower/recovery-api.js";

export const { unwrapContentKey } = recoveryApi(async () => {
  await init({ module_or_path: await compile(new URL("../generated/recovery/remuda_recovery_bg.wasm", import.meta.url)) });
  return glue;
});
