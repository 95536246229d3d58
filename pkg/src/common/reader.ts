/** Calls a reader that the application supplied in place of our HTTP routes. */
import { abortable } from "./abort.js";
import { invalid } from "./arguments.js";
import { describe } from "./common-error.js";
import { RemudaError } from "./error.js";

const TIMEOUT_MS = 30_000;

/** Limits the wait, and names the option in whatever is thrown. */
export async function callReader<T>(option: string, read: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    return await abortable({ signal }, () => read(signal));
  } catch (thrown) {
    throw RemudaError.client("client/reader-failed", `\`${option}\`: ${describe(thrown)}`, thrown);
  }
}

export function readerBytes(value: Uint8Array | ArrayBuffer, maxBytes: number): Uint8Array {
  if (!(value?.byteLength > 0 && value.byteLength <= maxBytes))
    throw invalid("result", `1 to ${maxBytes} bytes`, value);
  return new Uint8Array(value);
}
