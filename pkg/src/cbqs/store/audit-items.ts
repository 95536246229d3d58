/** Items of an audit file, in hexadecimal. Each is a range page, which an audit checks without a chain read. */
import { bytesToHex } from "../../common/hex.js";
import type { AuditItem, Checkpoint } from "./types.js";

export const u32 = (count: number): string => count.toString(16).padStart(8, "0");

export function pageItem(page: string): AuditItem {
  return `82${u32(page.length / 2)}${page}`;
}

/** A page with one entry, and no head. If the entry is malformed, the other items of the file still count. */
export function entryItem(entry: string): AuditItem {
  return pageItem(`01${"00".repeat(25)}01${u32(1)}${entry}`);
}

export function checkpointItem({ receipt }: Checkpoint): AuditItem {
  return entryItem(`0602${bytesToHex(receipt)}`);
}

export function claimItem(claim: string): AuditItem {
  return entryItem(`05${claim}`);
}
