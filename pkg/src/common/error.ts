import type { ErrorData } from "./common-error.js";
import { CommonError, describe } from "./common-error.js";
import type { Failure, Remedy } from "../cbqs/types.js";

export { isTrap } from "./common-error.js";
export type { ErrorCode, ErrorData, KnownError, RemedyOf } from "./common-error.js";

/** What the client alone can fail with by itself. */
const CLIENT_CODES = {
  "client/access-denied": ["surface", "The access endpoint refused this user. Sign in, or ask for access."],
  "client/access-invalid": ["fix-request", "The URL did not answer as an access endpoint. Check its path."],
  "client/access-unreachable": ["retry", "The access endpoint did not answer. Check that it is running and allows this page's origin."],
  "client/reader-failed": ["retry", "The application's reader failed. It will be called again."],
  "client/stream-changed": ["surface", "The access endpoint now names another stream. Connect again; `offline: 'previous'` opens the old stream's unsent appends."],
  "client/user-changed": ["surface", "The access endpoint now names another user. Connect again; the first user's unsent appends stay stored."],
  "client/closed": ["fix-request", "The client is closed."],
  "client/no-ed25519": ["surface", "This browser has no Ed25519 in WebCrypto."],
  "client/no-webcrypto": ["surface", "This browser has no WebCrypto here: it needs a secure context."],
  "client/no-locks": ["surface", "This browser has no Web Locks here: they need a secure context."],
  "client/no-worker": ["surface", "The worker did not start: its script did not load, or `worker-src` forbids it."],
  "client/not-initialised": ["fix-request", "This entry has no WebAssembly of its own: call `init` first."],
  "client/key-not-kept": ["surface", "This browser did not keep a key that it said it stored."],
  "client/key-store": ["surface", "The database of keys refused an operation."],
  "client/not-an-update": ["surface", "A record of a document's lane is no update of it: it was left out."],
  "client/history-missing": ["surface", "Part of the document is missing. A member who has it must come online, or call `acceptGap()` to continue without it."],
  "client/stream-rolled-back": ["surface", "The provider has lost durable records, for example by restoring a backup. A writer appends its copy of the document again."],
  "client/document-store": ["surface", "IndexedDB refused to read or write a document. Allow site storage; edits stay in memory until then."],
  "client/snapshot-store": ["retry", "The snapshot store gave no usable answer."],
  "client/snapshot-refused": ["fix-request", "The snapshot store refused the request."],
  "client/owner-lost": [
    "surface",
    "The tab that held the connection ended before it answered: what was asked for may have been done, or not.",
  ],
  "client/no-floor": ["fix-request", "This subscription is behind no signed floor: there is no gap to accept."],
  "client/no-recording": ["retry", "No recording is under way: another tab took the connection over, or it was ended already."],
  "client/outcome-forgotten": ["surface", "The append was settled, and what came of it is no longer kept."],
  "client/owner-replaced": ["retry", "This tab did nothing for a while, so another one took the connection over. It follows that one now."],
  "client/suspended": ["retry", "The browser put the page to rest before the answer came: what was asked for may have been done, or not."],
  "client/items-gone": ["surface", "The database was cleared: it has no items up to this one any more. Begin again from its first item."],
  "client/owner-unreachable": ["retry", "No tab took the request over: it was not sent."],
  "client/items-pruned": ["surface", "The next items were pruned before this reader got them. Iterate without `after` to read what remains."],
  "client/subscription-in-use": ["fix-request", "The subscription is open in this tab or another. End its iterators, or close the other tabs, before removing it."],
  "client/signed-out": ["fix-request", "This user was signed out and their data was removed. Connect again to start afresh."],
  "client/stopped": ["retry", "The network loop ended without being asked to."],
} as const satisfies Record<string, readonly [Remedy, string]>;

const REMEDIES: readonly string[] = ["halt", "retry", "re-enter-at-boundary", "split-scope", "fix-request", "surface"];

type CommonCode = Parameters<typeof CommonError.client>[0];

/** The codes that begin with `client/`. */
export type ClientCode = keyof typeof CLIENT_CODES | CommonCode;

/** Every error that this package throws, abortion by the caller's own signal aside. */
export class RemudaError extends CommonError {
  /** Those of entries that do without the client are errors of this package too. */
  static override [Symbol.hasInstance](thrown: unknown): boolean {
    return CommonError.is(thrown);
  }

  /** An error of this package itself. */
  static override client(code: ClientCode, details?: string, cause?: unknown): CommonError {
    if (!(code in CLIENT_CODES)) return CommonError.client(code as CommonCode, details, cause);
    const [remedy, meaning] = CLIENT_CODES[code as keyof typeof CLIENT_CODES];
    return new RemudaError({ code, remedy, meaning, ...(details && { details }) }, cause === undefined ? undefined : { cause });
  }
  /** A failure that was reported as data. */
  static fromFailure(failure: Failure): RemudaError {
    return new RemudaError({ ...failure, remedy: asRemedy(failure.remedy) });
  }

  /** Whatever was thrown, as an error with a code: of what has one already, that one. */
  static override from(thrown: unknown): CommonError {
    if (CommonError.is(thrown) || typeof thrown !== "object" || thrown === null || !("code" in thrown) || typeof thrown.code !== "string") {
      return CommonError.from(thrown);
    }
    const { code, remedy, meaning, rule } = thrown as Record<string, unknown>;
    const data = { code: code as string, remedy: asRemedy(remedy), meaning: typeof meaning === "string" ? meaning : describe(thrown) };
    return new RemudaError(typeof rule === "string" ? { ...data, rule } : data, { cause: thrown });
  }
}

/** Whatever was thrown, as a structured clone: `new RemudaError` makes an error of it again. */
export function errorData(thrown: unknown): ErrorData {
  const { code, remedy, meaning, rule, details } = RemudaError.from(thrown);
  return { code, remedy, meaning, ...(rule !== undefined && { rule }), ...(details !== undefined && { details }) };
}

function asRemedy(remedy: unknown): Remedy {
  return typeof remedy === "string" && REMEDIES.includes(remedy) ? (remedy as Remedy) : "surface";
}
