import { randomId } from "./hex.js";

/** Precedes the date in a message id. */
const DATED_ID = "72656d7564610200";

/** A random message id that ends with its date. An author's signature covers the id, and so the date. */
export function datedId(atMs: number): string {
  return randomId().slice(0, 36) + DATED_ID + BigInt.asUintN(48, BigInt(atMs)).toString(16).padStart(12, "0");
}

/** The time by the owner's clock. A client without an access endpoint has only the provider's. */
export function authorTimeMs(client: {
  session: { facts: { offsetMs?: number } | undefined };
  status: { clockOffsetMs: number };
}): number {
  return Date.now() + (client.session.facts?.offsetMs ?? client.status.clockOffsetMs);
}

export function isDatedId(messageId: string): boolean {
  return messageId.startsWith(DATED_ID, 36);
}
