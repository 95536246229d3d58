/// <reference types="node" />
/** Loads the verifier in Node.js, whose `fetch` reads no files. */
import { readFile } from "node:fs/promises";
import init, * as glue from "../../generated/verifier/remuda_verifier.js";
import { lazily, type Use } from "../common/lazy.js";
import type { Verifier } from "./audit-glue.js";

export const withVerifier: Use<Verifier> = lazily(async () => {
  await init({
    module_or_path: await readFile(new URL("../../generated/verifier/remuda_verifier_bg.wasm", import.meta.url)),
  });
  return glue;
});
