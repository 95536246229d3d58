/**
 * Every lie that a provider for tests tells, with the code of the `RemudaError` that a client that verifies must end with.
 * `crate/dev-provider/src/lie.rs` says what each is.
 */
export const LIES = {
  "withhold-record": "verify/lane-count",
  "inject-record": "verify/lane-count",
  "relabel-lane": "verify/lane-count",
  "extra-lane": "protocol/coverage-extraneous",
  "unlinked-receipt": "verify/checkpoint-predecessor",
  "wrong-key": "verify/signature",
  "void-without-transition": "protocol/epoch-without-transition",
  "erase-without-order": "verify/erasure-order",
  "erase-another-record": "verify/erasure-scope",
  "break-global-chain": "verify/global-chain",
  "break-lane-chain": "verify/lane-chain",
  "withhold-receipt": "verify/global-chain",
  "forge-receipt-key": "verify/signature",
  "forge-lease": "verify/derived-id",
  "fork-group": "verify/group-chain",
  "foreign-holder": "verify/holder",
  "skip-attempt": "verify/delivery-lifecycle",
  "reuse-queue-position": "verify/queue-sequence",
  "invent-dead-letter": "verify/delivery-lifecycle",
  "stray-dead-letter": "protocol/out-of-scope-record",
  "forge-dead-letter": "verify/signature",
  "regress-floor": "evidence/floor-regression",
  "unjustified-floor": "verify/unjustified-refusal",
  "wrong-anchor": "verify/anchor-scope",
  "forge-append-receipt": "verify/result-binding",
  "forge-lane-id": "verify/derived-id",
  "forge-key-receipt": "verify/envelope-root",
  "take-forged-batch": "verify/signature",
  "withhold-batch": "verify/checkpoint-predecessor",
  "reorder-batches": "verify/checkpoint-predecessor",
  "foreign-batch": "verify/stream-mismatch",
} as const;

/**
 * The name of a protocol violation that a test provider can commit. `LIES` gives the error code that each one causes.
 */
export type Lie = keyof typeof LIES;
