/** `remuda/verify` in browsers: the verifier alone, without client, network or storage. */
import init, { Audit, checkEvidence as evidence, verifySignature as signature } from "../generated/verifier/remuda_verifier.js";
import { verifyApi } from "./verify/audit-api.js";
import { compile } from "./common/wasm.js";

export type { AuditSource } from "./verify/audit-core.js";
export type * from "./verify/audit-types.js";
export { CommonError as RemudaError } from "./common/common-error.js";

export const { audit, checkEvidence, verifySignature } = verifyApi(async () => {
  await init({ module_or_path: await compile(new URL("../generated/verifier/remuda_verifier_bg.wasm", import.meta.url)) });
  return { Audit, checkEvidence: evidence, verifySignature: signature };
});
