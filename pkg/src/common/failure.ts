/** What a caller should do about an error (CIP-39 §17 separates codes by remedy). */
export type Remedy = "halt" | "retry" | "re-enter-at-boundary" | "split-scope" | "fix-request" | "surface";

/** Why an access endpoint has refused: nobody is signed in (HTTP 401, or a redirect), or the user has no access (HTTP 403). */
export type DenialReason = "signed-out" | "forbidden";

/** A refusal, as data. */
export interface Failure {
  /** `plane/reason`, stable. */
  code: string;
  remedy: string;
  /** Where the rule is written, for instance `CIP-39 §12.2.1`. */
  rule: string;
  meaning: string;
  atMs: number;
  /** An audit file with the answer that failed verification. It is absent if those bytes alone show nothing. */
  evidence?: Uint8Array<ArrayBuffer>;
  /** Only with `client/access-denied`. A sign-in helps with `signed-out`, and not with `forbidden`. */
  reason?: DenialReason;
}

/** Whether an error has one of these codes. A final `*` stands for any rest, as in `verify/*`. */
export function hasCode(error: { code?: unknown } | null | undefined, codes: readonly string[]): boolean {
  const code = String(error?.code);
  return codes.some((it) => (it.endsWith("*") ? code.startsWith(it.slice(0, -1)) : code === it));
}

/** Whether a request failed only for now, or lost its answer. An idempotent one may be repeated. */
export function isInterruption(error: Pick<Failure, "code" | "remedy">): boolean {
  return error.remedy === "retry" || error.code.endsWith("/outcome-unknown") || error.code === "client/owner-lost";
}

/** Whether the verifier has refused the bytes that were read. */
export function isDamage(error: Pick<Failure, "code">): boolean {
  return hasCode(error, ["decode/*", "verify/*", "admission/*", "protocol/unexpected-*", "client/author-rejected"]);
}

/** Whether the error ends a worker, and a new one continues from the database. */
export function restartsWorker(error: Pick<Failure, "code">): boolean {
  return hasCode(error, ["store/evicted", "store/fenced", "client/owner-replaced", "client/suspended"]);
}

/** Throws what a connection cannot cure. An offline list has the messages that the device has stored. */
export function unlessOffline(thrown: unknown): void {
  if ((thrown as Failure | null)?.remedy !== "retry") throw thrown;
}
