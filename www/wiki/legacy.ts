/** Reads what the wiki of release c33c22d stored: snapshots at the service, and later records in the browser. */
import type { Remuda } from "remuda";
import { unhex } from "./bytes.js";
import type { Membership } from "./membership.js";
import type { StartingTexts } from "./start.js";

const NONCE_BYTES = 12;
const READ_BYTES = 1 << 20;

export interface LegacyHead {
  /** Hashes of the blobs that hold the texts. Each text is an AES-GCM nonce followed by an encrypted Yjs update. */
  texts: string[];
  /** Hash of the gzipped index. */
  signed: string;
  generation: number;
  /** The last record that the snapshots include. */
  reached: { brokerEpoch: string; sequence: string };
}

interface Index {
  /** `reference` is `HASH/OFFSET/LENGTH`. */
  snapshots: { lane: string; reference: string }[];
}

export async function readLegacySnapshots(
  { service, remembered, me }: Membership,
  head: LegacyHead,
): Promise<StartingTexts> {
  const keys = await remembered.getOrLoad("snapshotKeys", () => service.snapshotKeys(me.holderKey));
  const key = await crypto.subtle.importKey("raw", unhex(keys[head.generation] ?? ""), "AES-GCM", false, ["decrypt"]);
  const unzipped = (await service.blob(head.signed)).stream().pipeThrough(new DecompressionStream("gzip"));
  const index: Index = await new Response(unzipped).json();
  const blobs = new Map<string, ArrayBuffer>();
  for (const hash of head.texts) blobs.set(hash, await (await service.blob(hash)).arrayBuffer());
  const texts = index.snapshots.map(async ({ lane, reference }) => {
    const [hash = "", offset, length] = reference.split("/");
    try {
      const sealed = new Uint8Array(blobs.get(hash) ?? new ArrayBuffer(0), Number(offset), Number(length));
      const iv = sealed.subarray(0, NONCE_BYTES);
      const update = await crypto.subtle.decrypt({ name: "AES-GCM", iv }, key, sealed.subarray(NONCE_BYTES));
      return [lane, () => new Uint8Array(update)] as const;
    } catch (cause) {
      throw new Error(`The stored snapshot ${hash} is damaged. Restore the provider's data folder.`, { cause });
    }
  });
  return new Map(await Promise.all(texts));
}

/** The records after `reached` that the release's subscription to `lanes` stored in this browser. */
export async function readLegacyRecords(
  remuda: Remuda,
  lanes: readonly string[],
  reached: LegacyHead["reached"] = { brokerEpoch: "0", sequence: "-1" },
): Promise<{ lane: string; payload: Uint8Array }[]> {
  const subscription = remuda.subscribe({ lanes, verification: "scoped-proofs" });
  const [epoch, sequence] = [BigInt(reached.brokerEpoch), BigInt(reached.sequence)];
  const records = [];
  for (let after = 0n; ; ) {
    const items = await subscription.read(after, READ_BYTES);
    if (items.length === 0) return records;
    for (const item of items) {
      after = item.item;
      if (item.kind !== "record" || item.record !== "application" || !item.payload) continue;
      const isLater = item.brokerEpoch > epoch || (item.brokerEpoch === epoch && item.sequence > sequence);
      if (isLater) records.push({ lane: item.lane, payload: item.payload });
    }
  }
}
