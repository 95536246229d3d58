import { notLoaded } from "../../common/late-module.js";

/**
 * Only `connect` itself runs this large module, so it downloads with the client and not before the first text.
 * A start waits for it only if it must, because Rollup 4.30 deadlocks when a top-level `await connect()` does.
 */
export function loadFollow(): Promise<typeof import("./follow.js")> {
  return import("./follow.js").catch(notLoaded);
}
