/** `remuda/inspect`: what an audit file holds, for people to look at. It decodes and judges nothing. */
import { compileWasm } from "#platform/wasm";
import init, * as glue from "../generated/inspect/remuda_inspect.js";
import { inspectApi } from "./inspect/inspect-api.js";

export type { AuditSource } from "./verify/audit-core.js";
export type { AuthorReport } from "./inspect/audit-authors.js";
export type * from "./inspect/inspect-types.js";
export { CommonError as RemudaError } from "./common/common-error.js";

export const { outline, items, describe, portableEvidence, exportFork, auditAuthors } = inspectApi(async () => {
  await init({ module_or_path: await compileWasm("inspect", () => new URL("../generated/inspect/remuda_inspect_bg.wasm", import.meta.url)) });
  return glue;
});
