/** Reads the parts of a request that several routes share. */
import { refusal } from "./refusal.mjs";

/**
 * @import { Context } from "hono"
 * @import { Role } from "../wiki/service.js"
 */

export const MAX_NAME_LENGTH = 60;

/** @type {(c: Context) => string} */
export const tokenOf = (c) => c.req.header("authorization")?.replace(/^Bearer /, "") ?? "";

/** @type {(c: Context) => Promise<Record<string, unknown>>} Read it before the caller's rights, which may change meanwhile. */
export const bodyOf = async (c) => (await c.req.json().catch(() => null)) ?? {};

/** @type {(value: unknown) => value is string} */
export const isKey = (value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value);

/** @type {(value: unknown) => string} */
export function nameOf(value) {
  if (typeof value === "string" && value.trim() && value.length <= MAX_NAME_LENGTH) return value.trim();
  throw refusal(400, `A name has 1 to ${MAX_NAME_LENGTH} characters.`);
}

/** @type {(value: unknown, allowed: readonly Role[]) => Role} */
export function roleOf(value, allowed) {
  const role = allowed.find((it) => it === value);
  if (!role) throw refusal(400, `The role must be one of: ${allowed.join(", ")}.`);
  return role;
}
