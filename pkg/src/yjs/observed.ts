import type * as Y from "yjs";

const POLL_MS = 50;

/**
 * Calls `callback` once the application observes a shared type of `doc`, or has added a listener for its updates.
 * Yjs has no event for either. Nothing is called after `signal` is aborted.
 */
export function onceObserved(doc: Y.Doc, signal: AbortSignal, callback: () => void): void {
  // One listener is the provider's.
  const isObserved = (): boolean =>
    (doc._observers.get("update")?.size ?? 0) > 1 ||
    [...doc.share.values()].some(({ _eH, _dEH }) => _eH.l.length + _dEH.l.length > 0);
  const timer = setInterval(() => isObserved() && callback(), POLL_MS);
  signal.addEventListener("abort", () => clearInterval(timer));
}
