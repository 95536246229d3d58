/** The functions that need WebAssembly. A page that only imports `explain` does not download them. */
import { compileWasm } from "#platform/wasm";
import init, * as glue from "../../generated/inspect/remuda_inspect.js";
import { inspectApi } from "./inspect-api.js";

export const {
  outline,
  items,
  describe,
  portableEvidence,
  exportFork,
  auditAuthors,
  exportEntries,
  auditExport,
  latestExport,
} = inspectApi(async () => {
  await init({
    module_or_path: await compileWasm(
      "inspect",
      () => new URL("../../generated/inspect/remuda_inspect_bg.wasm", import.meta.url),
    ),
  });
  return glue;
});
