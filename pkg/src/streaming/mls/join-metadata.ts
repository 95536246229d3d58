/** A welcome's `welcome_metadata`: the anchor, a tag, and for a signed group its encrypted root. */
import type { Group } from "../../../generated/mls/remuda_mls.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { ROOT_BYTES, topicOfRoot } from "./group-key.js";
import { topicOf } from "./policy.js";

const ANCHOR_LABEL = "remuda join anchor";
const ROOT_LABEL = "remuda group root";
const ANCHOR_BYTES = 8;
const TAG_BYTES = 32;

export interface JoinMetadata {
  /** The position of the adding commit. */
  anchor: bigint;
  /** Only members of the commit's epoch can compute it. In hex. */
  tag: string;
  root: string | undefined;
}

/** `group` is in the epoch that the adding commit began. */
export function writeJoinMetadata(group: Group, sequenceId: bigint, root: string | undefined): Uint8Array {
  const anchor = new Uint8Array(ANCHOR_BYTES);
  new DataView(anchor.buffer).setBigInt64(0, sequenceId);
  const masked = root ? mask(group, hexToBytes(root)) : [];
  return Uint8Array.of(...anchor, ...group.exportSecret(ANCHOR_LABEL, Uint8Array.of(...anchor, ...masked)), ...masked);
}

/** Returns null unless the metadata is authentic, and any root in it is the group's. */
export function readJoinMetadata(group: Group, metadata: Uint8Array): JoinMetadata | null {
  const tagEnd = ANCHOR_BYTES + TAG_BYTES;
  if (metadata.length !== tagEnd && metadata.length !== tagEnd + ROOT_BYTES) return null;
  const anchor = new DataView(metadata.buffer, metadata.byteOffset).getBigInt64(0);
  const root = metadata.length > tagEnd ? bytesToHex(mask(group, metadata.subarray(tagEnd))) : undefined;
  if (anchor <= 0n || bytesToHex(metadata) !== bytesToHex(writeJoinMetadata(group, anchor, root))) return null;
  if (root && topicOfRoot(root) !== topicOf(group)) return null;
  return { anchor, tag: bytesToHex(metadata.subarray(ANCHOR_BYTES, tagEnd)), root };
}

/** Encrypts or decrypts the root. The exported secret is a one-time pad, because a group has only one root. */
function mask(group: Group, bytes: Uint8Array): Uint8Array {
  return group.exportSecret(ROOT_LABEL, new Uint8Array()).map((byte, index) => byte ^ (bytes[index] as number));
}
