import { RemudaError } from "../../common/error.js";

/** The error codes of CIP-7 in lower case, and four of Remuda's own. An actor may answer with these. */
const ACTOR_CODES = {
  "actor/account-key-limit-reached": [
    "surface",
    "The account has eight active keys. Revoke one with `revokeAccountKey`.",
  ],
  "actor/acquire-range-too-large": ["fix-request", "One purchase covers at most 256 epochs. Buy fewer."],
  "actor/already-initialized": ["fix-request", "The stream exists already. Use it, or choose another id."],
  "actor/committee-epoch-mismatch": [
    "retry",
    "The committee has changed, and nothing was charged. The publisher must call `registerContentKeys` again.",
  ],
  "actor/cursor-too-old": ["fix-request", "The cursor is no longer retained. Leave out `startCursor`."],
  "actor/epochs-not-wrapped": [
    "retry",
    "The publisher has registered no key for some epochs, and nothing was charged. Buy fewer epochs, or try later.",
  ],
  "actor/insufficient-cby-balance": [
    "surface",
    "The payer's balance does not cover the price, and nothing was charged. Fund the account, or buy fewer epochs.",
  ],
  "actor/invalid-account-key": ["fix-request", "The account has no such active key. Call `registerAccountKey` first."],
  "actor/invalid-filter": ["fix-request", "The filter is not valid. Use at most 16 predicates, at most 4 deep."],
  "actor/invalid-signature": [
    "fix-request",
    "The message is not signed by the active key for the next sequence. Open the publisher with the values of `head()`.",
  ],
  "actor/invalid-target-key-epoch": [
    "fix-request",
    "The target epoch is over, and nothing was charged. Get a new quote.",
  ],
  "actor/invalid-wrapped-dek-aad": [
    "fix-request",
    "A wrapped key is bound to another epoch, generation or committee. Check that `wrap` uses `baseAad`, and try again.",
  ],
  "actor/key-revoked": ["surface", "The account key was revoked. Use another key."],
  "actor/limit-exceeded": ["fix-request", "The limit is out of range. Use 1 to 500."],
  "actor/min-purchase-not-met": [
    "fix-request",
    "The purchase is below the stream's minimum, and nothing was charged. Buy more epochs.",
  ],
  "actor/needs-chain": [
    "fix-request",
    "`remuda-provider` serves only open feeds. Payments, subscriptions and key delivery need a chain.",
  ],
  "actor/no-stream": ["fix-request", "There is no such stream. Check `stream` and `endpoint`, or call `init`."],
  "actor/not-subscriber-paid-stream": ["fix-request", "The stream is free. Read it without access or keys."],
  "actor/payload-too-large": ["fix-request", "The payload exceeds 16,384 bytes. Split it."],
  "actor/storage-full": [
    "surface",
    "This user's share of the provider's storage is full. The operator must raise `--feeds-max-bytes`.",
  ],
  "actor/subscriber-cap-reached": [
    "surface",
    "The stream has all the subscribers it allows. Pull without subscribing.",
  ],
  "actor/subscription-not-allowed": ["surface", "The account is not on the allow-list. Ask the stream's owner."],
  "actor/unauthenticated": [
    "fix-request",
    "The provider refused the token. Check that `authorization` returns `Bearer ` and a current topics token.",
  ],
  "actor/unauthorized": [
    "fix-request",
    "This account may not make the call. Use the owner's `sender` or token. A new feed's owner must match any `--feeds-publisher`.",
  ],
} as const;

const CODES = {
  ...ACTOR_CODES,
  "actor/bad-answer": [
    "halt",
    "The actor's answer is malformed. Check `endpoint`, or what `read` and `submit` return.",
  ],
  "actor/epoch-passed": [
    "surface",
    "The epoch is over, and the committee no longer delivers its key. Get the key from the publisher, and call `giveKey`.",
  ],
  "actor/epoch-unpaid": ["surface", "The account has not paid for this epoch. Call `quote` and `buy`."],
  "actor/price-changed": ["surface", "The price is above the quote, and nothing was charged. Get a new quote."],
  "actor/refused": [
    "fix-request",
    "The actor refused the call, and changed nothing. Check the argument that it names.",
  ],
  "actor/submit-failed": [
    "retry",
    "The transaction got no answer, and may have run. Repeat it: a repeated purchase charges nothing.",
  ],
  "actor/too-few-partials": ["retry", "Too few committee members have sent a valid partial. Try again later."],
  "actor/unreachable": ["retry", "The actor did not answer. Check `endpoint`, and that the node is running."],
  "actor/wrong-account-key": [
    "fix-request",
    "The private key does not belong to its public key, and nothing was charged. Get the pair from `accountKey`.",
  ],
  "actor/wrong-committee": [
    "halt",
    "The committee's keys are not the expected ones. Check `committeeKey` and the node.",
  ],
} as const;

export function actorError(code: keyof typeof CODES, details = "", cause?: unknown): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details }, cause === undefined ? undefined : { cause });
}

/** Converts an actor's error. Its fields become the `cause`, for example `{ code, missingEpochs }`. */
export function refusal(code: string, fields: Record<string, unknown>): RemudaError {
  const name = `actor/${code.toLowerCase().replaceAll("_", "-")}`;
  const isKnown = Object.hasOwn(ACTOR_CODES, name);
  const details = Object.entries(fields).map(([field, value]) => `${field}: ${value}`);
  if (!isKnown) details.unshift(code);
  const text = details.join("; ").slice(0, 200);
  return actorError(isKnown ? (name as keyof typeof ACTOR_CODES) : "actor/refused", text, { ...fields, code });
}

export function hasCode(thrown: unknown, code: keyof typeof CODES): boolean {
  return RemudaError.is(thrown) && thrown.code === code;
}
