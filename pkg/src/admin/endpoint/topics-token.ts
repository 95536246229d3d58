/** Bearer tokens for the topics service of `remuda-provider`. */
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid, toOptions } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { signJwt } from "./jwt.js";

const AUDIENCE = "remuda-topics";
const DEFAULT_LIFETIME_MS = 3_600_000;
const MIN_LIFETIME_MS = 1_000;
const MAX_LIFETIME_MS = 366 * 86_400_000;
const MAX_USER_BYTES = 256;

/** Options of `issueTopicsToken`. */
export interface TopicsTokenOptions extends Abortable {
  /** The provider's `REMUDA_TOPICS_SECRET`. Never send it to a browser. */
  secret: string;
  /** The account whose rate limits apply, at most 256 bytes. All devices of a user share them. */
  user: string;
  /** From one second to 366 days. Default one hour. A token cannot be revoked before it expires. */
  lifetimeMs?: number;
}

/**
 * Issues a token for `remuda-provider --topics`, without a request. A client sends it as `Bearer TOKEN`.
 * The token is a JSON Web Token under HS256. Throws `client/invalid-argument`.
 */
export async function issueTopicsToken(options: TopicsTokenOptions): Promise<string> {
  const { secret, user, lifetimeMs = DEFAULT_LIFETIME_MS } = toOptions(options);
  const encoder = new TextEncoder();
  // The message must not show the value.
  if (typeof secret !== "string" || !/^[!-~]{32,}$/.test(secret.trim())) {
    const details = "`secret` must be the provider's REMUDA_TOPICS_SECRET, at least 32 ASCII characters";
    throw RemudaError.client("client/invalid-argument", details);
  }
  if (typeof user !== "string" || user === "" || encoder.encode(user).length > MAX_USER_BYTES || /\p{Cs}/u.test(user))
    throw RemudaError.from(invalid("user", `text of 1 to ${MAX_USER_BYTES} bytes`, user));
  if (typeof lifetimeMs !== "number" || !(lifetimeMs >= MIN_LIFETIME_MS && lifetimeMs <= MAX_LIFETIME_MS))
    throw RemudaError.from(invalid("lifetimeMs", `a number from ${MIN_LIFETIME_MS} to ${MAX_LIFETIME_MS}`, lifetimeMs));
  const exp = Math.ceil((Date.now() + lifetimeMs) / 1_000);
  return abortable(options, () => signJwt({ sub: user, aud: AUDIENCE, exp }, encoder.encode(secret.trim())));
}
