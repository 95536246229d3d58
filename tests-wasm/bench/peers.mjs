// The primitives beside libsodium.js, hash-wasm and WebCrypto. All get the same inputs, and every result is checked.
import { createKeccak } from "hash-wasm";
import sodium from "libsodium-wrappers";

const ROUNDS = 7;
const ROUND_MS = 200;

/**
 * Runs the contenders in turns and prints the best rate of each. Each returns whether `count` operations were right.
 * @param {string} work
 * @param {number} count
 * @param {Record<string, () => boolean | Promise<boolean>>} contenders The first is compared with the others.
 */
async function race(work, count, contenders) {
  const rates = new Map();
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, run] of Object.entries(contenders)) {
      const startMs = performance.now();
      let done = 0;
      for (; performance.now() - startMs < ROUND_MS; done += count)
        if (!(await run())) throw new Error(`${name} gave a wrong result for ${work}`);
      rates.set(name, Math.max(rates.get(name) ?? 0, (1_000 * done) / (performance.now() - startMs)));
    }
  }
  const [[, ours], ...others] = rates;
  for (const [name, rate] of rates) console.log(`bench: ${work}, ${name} = ${rate.toFixed(0)} /s`);
  for (const [name, rate] of others) console.log(`bench: ${work}, over ${name} = ${(ours / rate).toFixed(2)} x`);
}

/** @param {Record<string, any>} glue The exports of `src/primitives.rs`. */
export async function measurePeers({ ProviderKey, merkleRoot, openPayloads }) {
  await sodium.ready;
  const random = sodium.randombytes_buf;

  const { publicKey, privateKey } = sodium.crypto_sign_keypair();
  const signed = Array.from({ length: 512 }, () => random(32)).map((it) => [
    it,
    sodium.crypto_sign_detached(it, privateKey),
  ]);
  const pairs = Uint8Array.from(signed.flat().flatMap((part) => [...part]));
  const key = new ProviderKey(publicKey);
  // The key computes its table during this call.
  key.verify(pairs, 32);
  const platformKey = await crypto.subtle.importKey("raw", publicKey, "Ed25519", false, ["verify"]);
  await race("Ed25519", signed.length, {
    Remuda: () => key.verify(pairs, 32) === signed.length,
    "libsodium.js": () => signed.every(([digest, it]) => sodium.crypto_sign_verify_detached(it, digest, publicKey)),
    WebCrypto: async () =>
      (await Promise.all(signed.map(([digest, it]) => crypto.subtle.verify("Ed25519", platformKey, it, digest)))).every(
        Boolean,
      ),
    "Remuda one at a time": () => key.verify(pairs, 1) === signed.length,
  });

  const [leaves, keccak] = [random(32 * 1_024), await createKeccak(256)];
  const root = merkleRoot(leaves);
  const node = new TextEncoder().encode("cbqs/merkle-node/v1".padEnd(83));
  await race("Keccak of tree nodes", 1_023, {
    Remuda: () => sodium.memcmp(merkleRoot(leaves), root),
    "hash-wasm": () => {
      const level = leaves.slice();
      for (let nodes = 512; nodes >= 1; nodes >>= 1) {
        for (let at = 0; at < nodes; at++) {
          node.set(level.subarray(64 * at, 64 * at + 64), 19);
          level.set(keccak.init().update(node).digest("binary"), 32 * at);
        }
      }
      return sodium.memcmp(level.subarray(0, 32), root);
    },
  });

  // Bytes 64 and 65 of a header are its origin and kind.
  const [dataKey, header] = [random(32), random(154).fill(1, 64, 66)];
  const [associated, nonce] = [header.slice(0, 130), header.slice(130)];
  const sealed = sodium.crypto_aead_xchacha20poly1305_ietf_encrypt(random(1_024), associated, null, nonce, dataKey);
  const payloads = Array(500).fill(sealed);
  await race("opening 1 KiB", payloads.length, {
    Remuda: () => openPayloads(dataKey, header, sealed, payloads.length) === payloads.length,
    "libsodium.js": () =>
      payloads.every((it) => sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(null, it, associated, nonce, dataKey)),
    "Remuda one at a time": () => payloads.every((it) => openPayloads(dataKey, header, it, 1) === 1),
  });
}
