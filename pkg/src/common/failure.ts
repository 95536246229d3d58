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

/** Whether an error has one of these codes. A final `*` stands for any rest, as in `verify/*`. */
export function hasCode(error: { code?: unknown } | null | undefined, codes: readonly string[]): boolean {
  const code = String(error?.code);
  return codes.some((it) => (it.endsWith("*") ? code.startsWith(it.slice(0, -1)) : code === it));
}
