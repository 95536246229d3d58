import { loadBeforeOpening } from "../../common/lazy.js";
import { withSessions } from "../../runtime/sign-out/sessions.js";
import type { TopicsOptions } from "../../streaming/types.js";

/** Opens topics in the application's worker, which fetches its own WebAssembly. Node needs the last argument. */
export async function openInWorker<Options extends TopicsOptions, Client>(
  open: (options: Options) => Promise<Client>,
  options: Options,
  _modules: ("streaming" | "mls")[],
): Promise<Client> {
  const starting = withSessions(options);
  await loadBeforeOpening(options);
  return open(starting);
}
