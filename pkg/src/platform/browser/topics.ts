import { loadBeforeOpening } from "../../common/lazy.js";
import type { TopicsOptions } from "../../streaming/types.js";

/** Opens topics in the application's worker, which fetches its own WebAssembly. Node needs the last argument. */
export async function openInWorker<Options extends TopicsOptions, Client>(
  open: (options: Options) => Promise<Client>,
  options: Options,
  _modules: ("streaming" | "mls")[],
): Promise<Client> {
  await loadBeforeOpening(options);
  return open(options);
}
