/** Groups whose id is a public key. Each member has their root secret, and signs every envelope for the backend. */
import { GroupKey } from "../../../generated/mls/remuda_mls.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Prepared } from "../processor.js";
import type { Topic } from "../types.js";
import { consume } from "./records.js";

export const ROOT_BYTES = 32;

/** A new root, in hex. */
export function generateRoot(): string {
  return bytesToHex(crypto.getRandomValues(new Uint8Array(ROOT_BYTES)));
}

export function topicOfRoot(root: string): Topic {
  return `00${bytesToHex(consume(new GroupKey(hexToBytes(root)), (key) => key.id()))}`;
}

/** Adds the group's signature, if the group has a root. */
export function signed(prepared: Prepared, root: string | undefined): Prepared {
  if (!root) return prepared;
  const sign = (key: GroupKey): Uint8Array => key.sign(prepared.data, prepared.shouldPush ?? false);
  return { ...prepared, signature: consume(new GroupKey(hexToBytes(root)), sign) };
}
