/** The application's `authorization` option, and the cache of its result. */
import { abortable } from "./abort.js";
import { invalid } from "./arguments.js";
import { RemudaError } from "./error.js";

/** The option of every client that `remuda-provider` admits by a token. */
export interface AuthorizationOptions {
  /** `Bearer ` and a token from `issueTopicsToken`, or a function that returns that. It is called again when the token expires. */
  authorization?: string | (() => string | Promise<string>);
}

/** Returns the option as a function, if it is given. */
export function tokenFunction({
  authorization,
}: {
  authorization?: AuthorizationOptions["authorization"];
}): (() => unknown) | undefined {
  if (authorization === undefined || typeof authorization === "function") return authorization;
  // The value may be a secret, so only its type is shown.
  if (typeof authorization !== "string")
    throw invalid("authorization", "a string or a function", `this ${typeof authorization}`);
  return () => authorization;
}

/** A function that never settles must not stop all later calls. */
const TIMEOUT_MS = 30_000;

/** Returns the cached token, or a new one if that is the `rejected` one. Concurrent calls share one refresh. */
export function tokenCache(
  ask: () => unknown,
  report?: (error: Error) => void,
): (rejected?: string) => Promise<string> {
  let token: string | undefined;
  let refreshing: Promise<string> | undefined;
  async function refresh(): Promise<string> {
    try {
      const fresh = await abortable({ signal: AbortSignal.timeout(TIMEOUT_MS) }, async () => ask());
      if (typeof fresh !== "string" || !/^[ -~]*$/.test(fresh.trim()))
        throw new TypeError("it must return a string of printable ASCII");
      token = fresh.trim();
      return token;
    } catch (thrown) {
      if ((thrown as RemudaError | null)?.code === "client/user-changed") report?.(thrown as RemudaError);
      else
        report?.(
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
