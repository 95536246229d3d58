import { compile } from "../common/wasm.js";
import type { ServiceContext } from "./service.js";

/** Returns the module that the page retained for its workers. The first worker compiles it from `url`. */
export async function workerModule(context: ServiceContext, name: string, url: () => URL): Promise<WebAssembly.Module> {
  const retained = await context.callPage<WebAssembly.Module | undefined>("module", name);
  if (retained) return retained;
  const module = await compile(url());
  await context.callPage("module", name, module);
  return module;
}
