import { COMMON, type CommonError } from "./common-error.js";
import { asRemedy, MESSAGES, WorkerError } from "./worker-error.js";
import type { Failure, Remedy } from "./failure.js";

export { isTrap } from "./common-error.js";
export { errorData } from "./worker-error.js";
export type { ErrorCode, ErrorData, KnownError, RemedyOf } from "./common-error.js";

/** What the client alone can fail with by itself. */
const CLIENT_CODES = {
  "client/access-denied": ["surface", "The access endpoint refused this user. Its `reason` says whether to sign in, or to ask for access."],
  "client/access-invalid": ["fix-request", "The URL did not answer as an access endpoint. Check its path."],
  "client/access-unreachable": ["retry", "The access endpoint did not answer. Check the network, and that it is running."],
  "client/already-sent": ["surface", "The append has left this device, so it cannot be taken back. Wait for its outcome. The owner can erase a stored message."],
  "client/data-lost": ["surface", "The browser deleted the stored data, with any unsent changes. Records are fetched again."],
  "client/route-conflict": ["retry", "Another tab has other rights from another access URL. Close it, or connect again."],
  "client/reader-failed": ["retry", "The application's reader failed. It will be called again."],
  "client/stream-changed": ["surface", "The access endpoint now names another stream. Connect again; `offline: 'previous'` opens the old stream's unsent appends."],
  "client/stream-deleted": ["surface", "The stream's owner has deleted it. Nothing more can be sent, and its data leaves this device."],
  "client/user-changed": ["surface", "The access endpoint now names another user. Connect again; the first user's unsent appends stay stored."],
  "client/closed": ["fix-request", "The client is closed. Connect again."],
  "client/unsent-work": ["surface", "The client closed with unsent work in memory, which may be lost. Use durable storage, or pass `discard: true` to `close`."],
  "client/no-ed25519": ["surface", "WebCrypto has no Ed25519 here. Use HTTPS and a current browser, or pass a `signer` function."],
  "client/no-webcrypto": ["surface", "WebCrypto is unavailable. Serve the page over HTTPS or from localhost."],
  "client/no-locks": ["surface", "Web Locks are unavailable. Serve the page over HTTPS or from localhost, outside a sandboxed frame."],
  "client/no-worker": ["surface", "A script or worker did not load. Check the network, that the bundler emits it, and that `worker-src` allows it."],
  "client/not-initialised": ["fix-request", "This entry has no WebAssembly of its own: call `init` first."],
  "client/key-not-kept": ["surface", "A stored key is missing or unusable. Call `signOut()` to start afresh, or use a generated key."],
  "client/key-store": ["surface", "IndexedDB refused to store or read a key. Allow site storage, or use `generateHolderKey()`."],
  "client/document-store": ["surface", "IndexedDB refused to read or write a document. Allow site storage; edits stay in memory until then."],
  "client/snapshot-store": ["retry", "The snapshot store gave no usable answer. Check the network, and that the proxy forwards /snapshots."],
  "client/snapshot-refused": ["fix-request", "The snapshot store refused the request. Check the grant and the stream's quota."],
  "client/owner-lost": [
    "surface",
    "The tab with the connection closed before it answered. Check whether the request took effect.",
  ],
  "client/messages-missing": ["surface", "Messages of this lane may have expired or been lost before this client read them. Pass `onSkip` to handle the gap."],
  "client/no-floor": ["fix-request", "There is no gap to accept. Call `acceptGap()` only after `provider/cursor-too-old`."],
  "client/no-recording": ["retry", "The recording has ended, or another tab took over the connection. Call `record()` again."],
  "client/outcome-forgotten": ["surface", "The append's outcome is no longer stored. Look for its `messageId` in the lane."],
  "client/owner-replaced": ["retry", "Another tab took over while this one was frozen or stuck. Repeat the request."],
  "client/suspended": ["retry", "The page was suspended before the response arrived. Check whether the request took effect."],
  "client/items-gone": ["surface", "`after` is beyond the stored items, perhaps because the database was cleared. Iterate without `after`."],
  "client/owner-unreachable": ["retry", "No tab holds the connection, so the request was not sent. Try again."],
  "client/items-pruned": ["surface", "The next items were pruned before this reader got them. Iterate without `after` to read what remains."],
  "client/subscription-in-use": ["fix-request", "The subscription is open in this tab or another. End its iterators, or close the other tabs, before removing it."],
  "client/signed-out": ["fix-request", "A sign-out has ended this user's session. Connect again to start afresh."],
  "client/stopped": ["retry", "The network loop stopped unexpectedly. The worker restarts by itself."],
} as const satisfies Record<string, readonly [Remedy, string]>;

Object.assign(MESSAGES, COMMON, CLIENT_CODES);

/** The codes whose messages come with `remuda/yjs`. */
export type DocumentCode = "client/not-an-update" | "client/history-missing" | "client/stream-rolled-back";

/** The codes that begin with `client/`. */
export type ClientCode = keyof typeof CLIENT_CODES | DocumentCode | Parameters<typeof CommonError.client>[0];

/** Every error that this package throws, abortion by the caller's own signal aside. */
export class RemudaError extends WorkerError {
  /** An error of this package itself. */
  static override client(code: ClientCode, details?: string, cause?: unknown): CommonError {
    const error = WorkerError.client(code, details, cause);
    const meaning = knownCause(error);
    return meaning ? new RemudaError({ ...error, meaning }, { cause }) : error;
  }

  /** A failure that was reported as data. */
  static fromFailure(failure: Failure): RemudaError {
    return new RemudaError({ ...failure, remedy: asRemedy(failure.remedy) });
  }
}

/** Replaces a message that lists possible causes, where the page knows more. */
function knownCause({ code, cause, details }: CommonError): string | false {
  const isOffline = globalThis.navigator?.onLine === false;
  if (code === "client/no-worker") return isOffline && "The page is offline, and a script or worker is not cached. Cache it in a service worker.";
  if (code !== "client/access-unreachable") return false;
  if ((cause as Partial<Response> | undefined)?.headers) return "The access endpoint or a proxy answered with an error. Check its log.";
  if (isOffline) return "The device is offline. Connect again when it has a network.";
  // A browser reports a refused origin as a network error.
  const isForeign = Boolean(globalThis.location) && !details?.startsWith(`${location.origin}/`);
  return isForeign && "The access endpoint did not answer. Check the network, and that it is running and allows this page's origin.";
}
