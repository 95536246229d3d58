/** Loads the verifier in browsers. */
import init, * as glue from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import { compile } from "../common/wasm.js";
import type { Verifier } from "./audit-glue.js";

export const withVerifier: Use<Verifier> = lazily(async () => {
  await init({
    module_or_path: await compile(new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url)),
  });
  return glue;
});
