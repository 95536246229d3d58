/** Tells whether cached access belongs to the credential at hand. Only digests of a token are stored. */
import { digest } from "../common/digest.js";
import { claimsOf } from "../common/token-claims.js";
import type { AccessAnswer, Credential } from "./types.js";

export type Token = string | null | undefined;

/** Undefined without a token. The page cannot see a cookie. */
export async function credentialOf(token: Token): Promise<Credential | undefined> {
  return token ? Promise.all([digest(token), digest(subjectOf(token))]) : undefined;
}

/** Whether the endpoint gave an answer for this very token. */
export async function hasToken(answer: AccessAnswer | null | undefined, token: Token): Promise<boolean> {
  return Boolean(token) && (await credentialOf(token))?.[0] === answer?.credential?.[0];
}

/** The issuer and subject of a JSON Web Token, which outlast its renewal. Any other token stands for itself. */
function subjectOf(token: string): string {
  const { iss, sub } = claimsOf(token);
  return sub ? JSON.stringify([iss, sub]) : token;
}
