/// <reference types="node" />
/** `remuda/verify` in Node.js, whose `fetch` reads no files. */
import { readFile } from "node:fs/promises";
import init, * as glue from "../generated/verifier/remuda_verifier.js";
import { verifyApi } from "./verify/audit-api.js";

export type { AuditSource } from "./verify/audit-core.js";
export type * from "./verify/audit-types.js";
export { CommonError as RemudaError } from "./common/common-error.js";

export const { audit, checkEvidence, verifySignature } = verifyApi(async () => {
  await init({ module_or_path: await readFile(new URL("../generated/verifier/remuda_verifier_bg.wasm", import.meta.url)) });
  return glue;
});
