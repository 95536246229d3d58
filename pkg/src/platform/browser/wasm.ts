import { refuseEdgeRuntime } from "../../common/edge-runtime.js";
import { compile } from "../../common/wasm.js";

/** Compiles one of the package's modules. Node finds it by `name`. Bundlers follow the literal in `url`. */
export function compileWasm(_name: string, url: () => URL): Promise<WebAssembly.Module> {
  refuseEdgeRuntime();
  return compile(url());
}
