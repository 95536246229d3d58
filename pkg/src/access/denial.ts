/** The error `client/access-denied`. A page needs to know whether a sign-in can help. */
import { DENIAL_RULES } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import type { DenialReason } from "../common/failure.js";

const MEANINGS: Record<DenialReason, string> = {
  "signed-out": "The access endpoint knows no signed-in user. Sign in.",
  forbidden: "The access endpoint has refused this user. Ask for access.",
};

export function accessDenied(reason: DenialReason, details: string, cause?: unknown): RemudaError {
  const [rule, meaning] = [DENIAL_RULES[reason], MEANINGS[reason]];
  return new RemudaError({ code: "client/access-denied", remedy: "surface", rule, meaning, details }, { cause });
}
