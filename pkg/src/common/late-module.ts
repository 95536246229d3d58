import { RemudaError } from "./error.js";
import { preloaded } from "./lazy.js";

/** A script that no page needs for its first text. It downloads with the client. The result throws `client/no-worker`. */
export function lateModule<Module>(load: () => Promise<Module>): () => Promise<Module> {
  return preloaded(() => load().catch(notLoaded));
}

export function notLoaded(thrown: unknown): never {
  throw RemudaError.client("client/no-worker", String(thrown), thrown);
}
