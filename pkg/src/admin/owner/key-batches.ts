/** Publishing data keys on the key stream (§9.3). */

import type { KeyBatch } from "../../cbqs/types.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import { adminError, nullFor } from "../base/error.js";
import { sha256Hex } from "../base/keys.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import type { StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";

const NOT_READY = "encryption/membership-unknown";
/** A batch that does not continue the key stream meets these. */
const BEHIND = ["provider/invalid-key-batch", "verify/key-batch-predecessor"];

/** The last batch that the owner has published, and all recipients of its generation. */
type Entry = StreamState & { lastBatch?: { digest: string; generation: number; recipients: string[] } };

/**
 * Encrypts a generation's data key to `memberKeys`, and returns the provider's receipt.
 * It reads the key stream only if the provider has another last batch than the state.
 */
export async function publishKeys(owner: Owner, generation: bigint, memberKeys: string[]): Promise<Uint8Array> {
  // A batch cannot be empty (§9.4), so without members it goes to a key that is thrown away.
  const spare = bytesToHex((await owner.chain.platform.client.generateMemberKey()).publicKey);
  const recipients = memberKeys.length > 0 ? memberKeys : [spare];
  const batch = { generation, recipients: recipients.map(hexToBytes), ...(await owner.batchKeys(generation)) };
  const file = owner.directory.stream(await sha256Hex(`remuda/key-batch/v1\n${owner.streamId}`));
  const { lastBatch }: Entry = await file.load();
  const isNext = (lastBatch?.generation ?? -1) < generation;
  const earlier = isNext ? [] : (lastBatch?.recipients ?? []);
  const after = lastBatch && { digest: hexToBytes(lastBatch.digest), recipients: earlier.map(hexToBytes) };
  const receipt =
    (after && (await publish(owner, { ...batch, after }).catch(nullFor(...BEHIND)))) ?? (await publish(owner, batch));
  const digest = await owner.chain.platform.use((wasm) => wasm.keyBatchDigest(receipt));
  await file.change((entry: Entry) => {
    entry.lastBatch = { digest, generation: Number(generation), recipients: [...new Set([...earlier, ...recipients])] };
  });
  return receipt;
}

async function publish(owner: Owner, batch: KeyBatch): Promise<Uint8Array> {
  const memberKey = await owner.chain.platform.client.generateMemberKey();
  const remuda = await owner.connect({ memberKey, onlyPublishes: batch.after !== undefined });
  // The protocol does not announce the end of the key stream, so a client that reads it tries until it is there.
  const passing = batch.after ? [NOT_READY] : [NOT_READY, ...BEHIND];
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  let obstacle = "no answer";
  remuda.addEventListener("failure", ({ detail }) => {
    obstacle = detail.failure.meaning;
  });
  try {
    const backoff = new Backoff({ firstMs: 20, longestMs: 500 }, remuda);
    for (;;) {
      await backoff.wait();
      try {
        return await remuda.publishKeyBatch(batch, { signal });
      } catch (thrown) {
        if (signal.aborted) throw adminError("admin/unreachable", `the key batch was not published: ${obstacle}`);
        if (!passing.includes(RemudaError.from(thrown).code)) throw thrown;
      }
    }
  } finally {
    await remuda.close();
  }
}
