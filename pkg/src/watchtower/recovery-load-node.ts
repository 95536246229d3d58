/// <reference types="node" />
/** Loads the pairing module in Node.js, whose `fetch` reads no files. */
import { readFile } from "node:fs/promises";
import init, * as glue from "../../generated/recovery/remuda_recovery.js";
import { RemudaError } from "../common/error.js";
import { lazily } from "../common/lazy.js";

export const withRecovery = lazily(async () => {
  const url = new URL("../../generated/recovery/remuda_recovery_bg.wasm", import.meta.url);
  await init({ module_or_path: await readFile(url) });
  return glue;
}, RemudaError.from);
