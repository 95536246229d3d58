/** The worker's cache of the application's `authorization` function. */
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import type { ServiceContext } from "../runtime/service.js";

/** A function that never settles must not stop all later calls. */
const TIMEOUT_MS = 30_000;

/** Returns the cached token, or a new one if that is the `rejected` one. Concurrent calls share one refresh. */
export function tokenCache(context: ServiceContext): (rejected?: string) => Promise<string> {
  let token: string | undefined;
  let refreshing: Promise<string> | undefined;
  async function refresh(): Promise<string> {
    try {
      const fresh = await abortable({ signal: AbortSignal.timeout(TIMEOUT_MS) }, () =>
        context.callPage("authorization"),
      );
      if (typeof fresh !== "string" || !/^[ -~]*$/.test(fresh.trim()))
        throw new TypeError("it must return a string of printable ASCII");
      token = fresh.trim();
      return token;
    } catch (thrown) {
      context.report(
        new RemudaError({
          code: "backend/no-token",
          remedy: "retry",
          meaning: "The `authorization` function failed. It will be called again.",
          details: String(thrown),
        }),
      );
      throw thrown;
    } finally {
      refreshing = undefined;
    }
  }
  return async (rejected) => {
    if (token === rejected) token = undefined;
    if (token !== undefined) return token;
    refreshing ??= refresh();
    return refreshing;
  };
}
