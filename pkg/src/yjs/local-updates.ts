import type * as Y from "yjs";
import { clearing } from "./clear.js";

/**
 * Calls `callback` with each update of `doc` that has another origin, until `signal` is aborted.
 *
 * Yjs encodes every transaction again while a document has an update listener, which can add half to the time of opening it.
 * This listener therefore steps aside for the transactions of `origin`, unless the application listens too.
 */
export function onLocalUpdate(
  doc: Y.Doc,
  origin: unknown,
  signal: AbortSignal,
  callback: (update: Uint8Array) => void,
): void {
  const listener = (update: Uint8Array, source: unknown): void => {
    if (source !== origin && !clearing.has(doc)) callback(update);
  };
  // An earlier listener of the same event may have destroyed the provider.
  const listen = (): void => void (signal.aborted || doc.on("update", listener));
  // Yjs emits this directly before it looks for update listeners.
  const decide = (transaction: Y.Transaction): void => {
    if (transaction.origin === origin && doc._observers.get("update")?.size === 1) doc.off("update", listener);
    else listen();
  };
  listen();
  doc.on("afterTransactionCleanup", decide);
  doc.on("afterAllTransactions", listen);
  signal.addEventListener("abort", () => {
    doc.off("update", listener);
    doc.off("afterTransactionCleanup", decide);
    doc.off("afterAllTransactions", listen);
  });
}
