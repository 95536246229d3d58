/** The entry of a snapshot or a stored row that says who wrote which part of a document (`spec/AUTHORS.md`). */
import { concatenate } from "../common/concatenate.js";
import { jsonObject } from "../common/http.js";
import type { Entry } from "./message.js";

export const TABLE = 254;

/** The clocks `from` to `to`, exclusive, of a Yjs client. A vouched claim comes from a snapshot, not from a signed record. */
export type Claim = [client: number, from: number, to: number, user: string | null, isVouched: boolean];

export interface Table {
  /** The users whose snapshots the vouched claims have passed through. */
  vouchers: string[];
  claims: Claim[];
}

/** No record has the time zero, so a member cannot append a table. */
export function isTable([payload, atMs]: Entry): boolean {
  return atMs === 0 && payload[0] === TABLE;
}

export function tableEntry(table: Table): Entry {
  return [concatenate([Uint8Array.of(TABLE), new TextEncoder().encode(JSON.stringify(table))]), 0];
}

/** Null if it is malformed. Any member can publish a snapshot. */
export function readTable(payload: Uint8Array): Table | null {
  const { vouchers, claims } = jsonObject(payload.subarray(1)) ?? {};
  const isUser = (user: unknown): boolean => typeof user === "string";
  const isClaim = (claim: Claim): boolean =>
    Array.isArray(claim) &&
    [0, 1, 2].every((at) => Number.isInteger(claim[at])) &&
    (claim[3] === null || isUser(claim[3]));
  const isValid = Array.isArray(vouchers) && vouchers.every(isUser) && Array.isArray(claims) && claims.every(isClaim);
  return isValid ? { vouchers, claims } : null;
}
