/** Decides with which answer a client starts. `first-answer.ts` gathers the facts, and `start.ts` performs the start. */

import type { AccessOptions } from "../types.js";

/** Why there is no answer. With one, a client always starts from that. */
export type Reply =
  /** The request is still open after the time that a page with stored data waits. */
  | "slow"
  | "outage"
  | "refusal"
  /** A redirect whose target the browser hides. */
  | "hidden-redirect"
  /** The application has passed `offline`. */
  | "not-asked";

/** The cached answer, as far as it matters here. */
export interface StoredAccess {
  owner: "own" | "unconfirmed" | "foreign";
  /** The endpoint gave it for the very token of this page. */
  hasToken: boolean;
  /** The endpoint has refused its user since. */
  isRefused: boolean;
}

export type Plan =
  /** Start with the endpoint's answer, or fail with its error. */
  | "endpoint"
  | "stored"
  /** Start with the cached answer, and hold all changes. */
  | "stored-unconfirmed"
  /** Fail with the refusal of the last visit. */
  | "stored-refusal"
  | "nothing-stored";

export function planStart(reply: Reply, stored: StoredAccess | null, mode: AccessOptions["unconfirmed"]): Plan {
  if (!stored || stored.owner === "foreign") return reply === "not-asked" ? "nothing-stored" : "endpoint";
  const fromCache = (mayShow: boolean): Plan => {
    if (stored.owner === "own") return "stored";
    return mayShow ? "stored-unconfirmed" : "endpoint";
  };
  switch (reply) {
    case "refusal":
      return "endpoint";
    case "not-asked":
      return fromCache(true);
    case "slow":
      return stored.isRefused ? "endpoint" : fromCache(mode === "show");
    case "hidden-redirect":
      return planStart(stored.hasToken ? "outage" : "refusal", stored, mode);
    case "outage":
      return stored.isRefused ? "stored-refusal" : fromCache(mode !== "hide");
  }
}

/** Only a cookie hides from the page who is signed in. Node has none. */
export function usesCookie({ token, user, profile, credentials }: AccessOptions): boolean {
  return !token && !user && !profile && credentials !== "omit";
}

/**
 * Whether the changes of an unconfirmed page are the cached user's, whatever its credentials are.
 * An endpoint that names no user, such as that of `remuda dev`, has only one. A token function may have given no token.
 */
export function knowsUser(options: AccessOptions, named: string | undefined): boolean {
  if (named === undefined) return true;
  return options.token ? Boolean(options.user || options.profile) : !usesCookie(options);
}
