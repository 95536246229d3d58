/** The stored form of queued sends, messages and keys: one line of JSON, then a binary body. */
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Member } from "./types.js";

const NEWLINE = 0x0a;

/** A member whose identity is in hex. */
export interface StoredMember {
  installation: string;
  identity: string;
}

/** The group's state when a change was queued. Earlier releases stored none. */
export interface Basis {
  epoch: string;
  joins: number;
  queuedAtMs: number;
}

export interface Invitation {
  member: StoredMember;
  keyPackage: string;
  /** Whether it was a member already. The commit then removes and adds it, which gives it a new welcome. */
  isAgain?: boolean;
}

export interface CommitIntent {
  type: "commit";
  add: Invitation[];
  remove: string[];
  basis?: Basis;
}

/** A queued send. The body of a message is its plaintext, and its `id` a digest of its `messageId`. The client queues `upkeep` by itself. */
export type Intent =
  | { type: "message"; id?: string | undefined }
  | CommitIntent
  | { type: "leave"; isDeclining: boolean; basis?: Basis }
  | { type: "upkeep"; isCommitLost?: boolean };

/** A row of `Topics.queryAfter`. */
export interface BackendRow {
  sequenceId: bigint;
  messageHash: string;
  payload: Uint8Array;
}

/** A delivered message. */
export interface MessageHeader {
  sender: StoredMember;
  added?: StoredMember[];
  removed?: StoredMember[];
  sentAtMs?: number;
}

export function encode<Header>(header: Header, body: Uint8Array = new Uint8Array()): Uint8Array {
  const line = new TextEncoder().encode(`${JSON.stringify(header)}\n`);
  const record = new Uint8Array(line.length + body.length);
  record.set(line);
  record.set(body, line.length);
  return record;
}

export function decode<Header>(record: Uint8Array): [header: Header, body: Uint8Array] {
  const end = record.indexOf(NEWLINE);
  return [JSON.parse(new TextDecoder().decode(record.subarray(0, end))), record.slice(end + 1)];
}

export function toMember({ installation, identity }: StoredMember): Member {
  return { installation, identity: hexToBytes(identity) };
}

export function idsOf(members: { installation: string }[]): string[] {
  return members.map(({ installation }) => installation);
}

/** Reads a wasm object and frees it. */
export function consume<Value extends { free(): void }, Result>(value: Value, read: (value: Value) => Result): Result {
  try {
    return read(value);
  } finally {
    value.free();
  }
}

export function fromWasm(member: { key: Uint8Array; identity: Uint8Array; free(): void }): StoredMember {
  return consume(member, ({ key, identity }) => ({ installation: bytesToHex(key), identity: bytesToHex(identity) }));
}
