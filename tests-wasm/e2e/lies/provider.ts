/** The self-hosted provider and its secret key, with which a liar signs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import type { Programs } from "../support/programs.js";

export interface Provider {
  url: string;
  key: Uint8Array;
}

/** A new data folder has its seed in the log of its root, as the value of the row `seed`. See `identity.rs`. */
export async function startProvider(programs: Programs): Promise<Provider> {
  const { url, output } = await programs.host();
  const log = readFileSync(join(programs.folder, "data/provider.wal"));
  const at = log.indexOf("seed");
  for (let start = at; start < at + 16; start++) {
    const key = keccak_256(
      Buffer.concat([Buffer.from("remuda-dev-key:"), log.subarray(start, start + 32), Buffer.from("provider")]),
    );
    if (output.includes(Buffer.from(ed25519.getPublicKey(key)).toString("hex"))) return { url, key };
  }
  throw new Error("the root's log has no seed of the provider's key");
}
