/**
 * The stored session of each user of a device: one row, which is open or ending. `spec/MECHANISMS.md` has the rule.
 * A finished sign-out leaves the id of the next session there. The row's key is a hash, so it names nobody.
 */
import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import type { Profile } from "../../common/profile.js";
import type { Typists } from "../../keys/document-rows.js";
import { transactKeys } from "../../keys/key-store.js";
import { VAULTS, withVaultStore } from "../../keys/member-vault.js";
import { UserStore } from "../../keys/user-store.js";

const SESSION = "session:";

export interface SessionRow {
  version: 1;
  key: string;
  id: string;
  /** No sign-out has come before this session, as far as the device remembers. */
  isFirst?: boolean;
  /** The request that has ended the previous session. */
  after?: string;
  ending?: Plan;
}

/** The deletions of one sign-out. Any tab can perform them. */
export interface Plan {
  request: string;
  database: string;
  user: string;
  /** The name is that of a set of keys, whose user has signed out. */
  isOfKeys: boolean;
  /** Another user still needs the device keys of this name. */
  sparesKeys: boolean;
  /** The partitions that hold other people's topics and feeds. The empty one is the plain name. */
  spared: string[];
  typists: Typists;
  /** Other rows of the vaults' database that name the user. */
  entries: string[];
}

/** The id of a session, or null for the first session of a user who has no row yet. */
export type SessionId = string | null;

export function hash(text: string): Uint8Array<ArrayBuffer> {
  return keccak256(new TextEncoder().encode(text));
}

/** The partitions of a user belong to the user's session. */
export function sessionKey(database: string, user: string): string {
  const [name = user] = user.split("\n");
  return SESSION + bytesToHex(hash(new UserStore({ database, user: name }).id));
}

export async function readSessions(profile: Profile): Promise<SessionRow[]> {
  const range = profile.IDBKeyRange.bound(SESSION, `${SESSION}\uffff`);
  return (await transactKeys(VAULTS, profile, "readonly", (store) => store.getAll(range))).result;
}

/** Returns the row, after adding a first session if there is none. Undefined if the disk is too full for that. */
export function addSession(key: string, profile: Profile): Promise<SessionRow | undefined> {
  return withVaultStore(async (store) => {
    const first: SessionRow = { version: 1, key, id: crypto.randomUUID(), isFirst: true };
    // Both are queued in one turn, so no other write of this page delays the answer.
    const [, row] = await Promise.all([store.add(key, first).catch(allowFullDisk), store.get(key)]);
    return (row ?? (await store.get(key))) as SessionRow | undefined;
  }, profile);
}

export function isDiskFull(thrown: unknown): boolean {
  return ((thrown as Error | null)?.cause as Error | undefined)?.name === "QuotaExceededError";
}

function allowFullDisk(thrown: unknown): void {
  if (!isDiskFull(thrown)) throw thrown;
}

/** Whether a sign-out has ended a session, given its user's present row. Another first session means that the browser has lost the row. */
export function hasEnded(id: SessionId, row: SessionRow | undefined): boolean {
  if (!row) return false;
  return row.ending !== undefined || (row.id !== id && !row.isFirst);
}
