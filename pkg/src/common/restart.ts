/** Lets code that was given only the promise of `connect()` try again. The promise may be wrapped, so its error carries the way. */

import { RemudaError } from "./error.js";
import { hasCode } from "./failure.js";

/** The error of a failed start. */
export interface Restartable<T> {
  /** Repeats the call that failed. */
  restart?(): Promise<T>;
}

/** Calls `start`. If that fails with an error of this package, the error gets a hidden `restart` method. */
export function restartable<T>(start: () => Promise<T>): Promise<T> {
  return start().catch((thrown: unknown) => {
    if (RemudaError.is(thrown)) Object.defineProperty(thrown, "restart", { value: start, configurable: true });
    throw thrown;
  });
}

/** Whether a start that failed so may succeed later, without a change by the user or the application. */
export function mayPass(error: RemudaError): boolean {
  // A deploy or a sign-in page of the network can answer in place of any file.
  if (hasCode(error, ["client/access-invalid", "client/wasm-missing", "client/wasm-invalid", "client/no-worker"]))
    return true;
  const isStorage = hasCode(error, ["store/*", "client/key-store", "client/document-store"]);
  return error.remedy === "retry" || (error.remedy === "surface" && isStorage && error.code !== "store/newer-version");
}
