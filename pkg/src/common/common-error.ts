import type { FailureCode, Verdicts } from "./codes.js";
import type { DenialReason, Failure, Remedy } from "./failure.js";

const CRASHES = {
  "client/trap": ["retry", "The WebAssembly code crashed. Try again, and report it if it repeats."],
  "client/unexpected": ["surface", "An unexpected error occurred. See its `cause`."],
} as const;

/** What any entry can fail with by itself. Errors of the wire, the verifier and the database keep the codes that the client gives them. */
export const COMMON = /* @__PURE__ */ (() => ({
  ...CRASHES,
  "client/invalid-argument": ["fix-request", "An argument is invalid."],
  "client/no-wasm": ["surface", "WebAssembly is unavailable. Enable it, or use a current browser."],
  "client/wasm-forbidden": [
    "fix-request",
    "The content security policy forbids WebAssembly: `script-src` needs 'wasm-unsafe-eval'.",
  ],
  "client/wasm-invalid": [
    "fix-request",
    "The WebAssembly file does not compile. Serve it unchanged, and use a current browser.",
  ],
  "client/wasm-missing": [
    "fix-request",
    "The WebAssembly file was not found. Have the bundler emit it, or pass its URL to `init`.",
  ],
  "client/wasm-unreachable": ["retry", "The WebAssembly file did not load. Check the network and `connect-src`."],
}) as const satisfies Record<string, readonly [Remedy, string]>)();

/** Every code that an error of this package has. */
export type ErrorCode = keyof Verdicts | FailureCode;

/** What is to be done about a code: of a verdict always the same. */
export type RemedyOf<Code extends ErrorCode> = Code extends keyof Verdicts ? Verdicts[Code] : Remedy;

/** Every error of this package, told apart by its code. */
export type KnownError = {
  [Code in ErrorCode]: CommonError & { readonly code: Code; readonly remedy: RemedyOf<Code> };
}[ErrorCode];

/** The `rule` of `client/access-denied`. It carries the reason through Rust, whose `Failure` has no field for one. */
export const DENIAL_RULES = { "signed-out": "RFC 9110 §15.5.2", forbidden: "RFC 9110 §15.5.4" } as const;

/** An error as a structured clone. */
export interface ErrorData {
  code: string;
  remedy: Remedy;
  meaning: string;
  rule?: string;
  details?: string;
  evidence?: Uint8Array<ArrayBuffer>;
}

/** The fields of every error. A worker's errors extend it, so that a worker does not carry the messages of {@link COMMON}. */
export class BaseError extends Error {
  override readonly name = "RemudaError";
  /** `plane/reason`, stable: what a program should look at. */
  readonly code: ErrorCode;
  /** What the caller should do. */
  readonly remedy: Remedy;
  /** One sentence for a person. */
  readonly meaning: string;
  /** Where the rule is written, for instance `CIP-39 §12.2.1`. */
  readonly rule?: string;
  /** What is known of this one, for a person: an address, a status, an argument. */
  readonly details?: string;
  /** An audit file with the answer that failed verification. */
  declare readonly evidence?: Uint8Array<ArrayBuffer>;
  /** Only with `client/access-denied`. A sign-in helps with `signed-out`, and not with `forbidden`. */
  declare readonly reason?: DenialReason;

  constructor(data: ErrorData, options?: ErrorOptions) {
    super(`${data.code}: ${data.meaning}${data.details ? ` (${data.details})` : ""}`, options);
    // A code that this version does not know is a code nevertheless.
    this.code = data.code as ErrorCode;
    this.remedy = data.remedy;
    this.meaning = data.meaning;
    if (data.rule !== undefined) this.rule = data.rule;
    if (data.details) this.details = data.details;
    if (data.evidence) this.evidence = data.evidence;
    if (data.code === "client/access-denied") this.reason = data.rule === DENIAL_RULES.forbidden ? "forbidden" : "signed-out";
  }

  /** Whether something that was thrown is an error of this package: then its `code` tells which. */
  static is(thrown: unknown): thrown is KnownError {
    return Object.prototype.isPrototypeOf.call(BaseError.prototype, thrown as object);
  }

  /** Whatever was thrown, as an error with a code. Nothing is lost: what has no code becomes `client/unexpected`, or `client/trap`. */
  static from(thrown: unknown): CommonError {
    if (BaseError.is(thrown)) return thrown;
    const code = isTrap(thrown) ? "client/trap" : "client/unexpected";
    const [remedy, meaning] = CRASHES[code];
    return new BaseError({ code, remedy, meaning, details: describe(thrown) }, thrown === undefined ? {} : { cause: thrown });
  }

  /** The errors of every entry are errors of this package. */
  static override [Symbol.hasInstance](thrown: unknown): boolean {
    return BaseError.is(thrown);
  }

  /** As a failure of now. */
  toFailure(): Failure {
    return {
      code: this.code,
      remedy: this.remedy,
      rule: this.rule ?? "",
      meaning: this.details ? `${this.meaning} (${this.details})` : this.meaning,
      atMs: Date.now(),
      ...(this.evidence && { evidence: this.evidence }),
      ...(this.reason && { reason: this.reason }),
    };
  }
}

/** Every error that this package throws, abortion by the caller's own signal aside. */
export class CommonError extends BaseError {
  /** An error of this package itself. */
  static client(code: keyof typeof COMMON, details?: string, cause?: unknown): CommonError {
    const [remedy, meaning] = COMMON[code];
    return new CommonError({ code, remedy, meaning, ...(details && { details }) }, cause === undefined ? undefined : { cause });
  }
}

/** Whether WebAssembly code trapped: its instance must not be used again. */
export function isTrap(thrown: unknown): boolean {
  return typeof WebAssembly !== "undefined" && thrown instanceof WebAssembly.RuntimeError;
}

/** What was thrown, for a person. */
export function describe(thrown: unknown): string {
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown);
}
