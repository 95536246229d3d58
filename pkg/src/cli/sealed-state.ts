/// <reference types="node" />
/**
 * The owner's state as one file of a backup. The provider must neither learn nor change the members, so it is encrypted.
 * It has a version byte, a nonce, and gzipped JSON under AES-256-GCM.
 */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { gunzipSync, gzipSync } from "node:zlib";
import { checkOwnerKeys, deriveSecret, type OwnerKeys } from "../admin/base/keys.js";
import { concatenate } from "../common/concatenate.js";
import { hexToBytes } from "../common/hex.js";
import { storedFile } from "../node/file-names.js";

export const STATE_FILE = "owner-state";

const VERSION = 1;
const NONCE_BYTES = 12;

export async function sealState(entries: Map<string, string>, keys: OwnerKeys): Promise<Uint8Array> {
  const iv = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const packed = gzipSync(JSON.stringify([...entries]));
  const sealed = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, await keyOf(keys), packed);
  return concatenate([Uint8Array.of(VERSION), iv, new Uint8Array(sealed)]);
}

/** The result is empty if the backup has no state. */
export async function readBackupState(backup: string, keys: OwnerKeys): Promise<Map<string, string>> {
  const path = storedFile(backup, STATE_FILE);
  if (!existsSync(path)) return new Map();
  const file = await readFile(path);
  if (file[0] !== VERSION) throw new Error("The backup's state needs a newer release of Remuda.");
  const [iv, sealed] = [file.subarray(1, 1 + NONCE_BYTES), file.subarray(1 + NONCE_BYTES)];
  const packed = await crypto.subtle.decrypt({ name: "AES-GCM", iv }, await keyOf(keys), sealed).catch((cause) => {
    throw new Error("The backup was made with another key file. Pass that one as --keys.", { cause });
  });
  return new Map(JSON.parse(gunzipSync(packed).toString()));
}

async function keyOf(keys: OwnerKeys): Promise<CryptoKey> {
  const secret = hexToBytes(await deriveSecret(checkOwnerKeys(keys).root, "remuda/state-backup/v1"));
  return crypto.subtle.importKey("raw", secret, "AES-GCM", false, ["encrypt", "decrypt"]);
}
