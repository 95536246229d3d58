/** What a caller should do about an error (CIP-39 §17 separates codes by remedy). */
export type Remedy = "halt" | "retry" | "re-enter-at-boundary" | "split-scope" | "fix-request" | "surface";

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
}
