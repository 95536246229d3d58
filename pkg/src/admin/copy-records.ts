/** Copies the retained records of one standard stream to another, and reads them back verified. */
import type { Remuda } from "../cbqs/remuda.js";
import type { StandardRecordItem } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { adminError } from "./error.js";
import { randomHex } from "./keys.js";
import type { MigrationResult } from "./state.js";

const DEFAULT_LANE = "0".repeat(64);

type Readable = StandardRecordItem & { payload: Uint8Array };

/** The target may hold a prefix from an interrupted run. Nothing else may write to either stream. */
export async function copyRecords(source: Remuda, target: Remuda): Promise<MigrationResult> {
  const lanes: Record<string, string> = { [DEFAULT_LANE]: DEFAULT_LANE };
  const closed: string[] = [];
  const existing = new Set<string>();
  for await (const { lane } of target.lanes()) existing.add(lane);
  for await (const { lane, metadataHash, status } of source.lanes()) {
    // A named lane carries its nonce as its metadata hash. The nonce of any other lane is unknown.
    const laneNonce = (await source.laneId(metadataHash)) === lane ? metadataHash : lane;
    const id = await target.laneId(laneNonce);
    if (!existing.has(id)) await withinRate(target, () => target.createLane({ laneNonce, metadataHash }));
    lanes[lane] = id;
    if (status === "closed") closed.push(id);
  }
  const { records, hasGap } = await readAll(source);
  const countCopies = async (): Promise<number> => {
    const copies = (await readAll(target)).records;
    const wrong = copies.findIndex(({ lane, payload }, index) => {
      const original = records[index];
      return !original || lanes[original.lane] !== lane || !isEqual(original.payload, payload);
    });
    if (wrong >= 0) throw adminError("admin/migration-mismatch", `record ${wrong + 1}`);
    return copies.length;
  };
  const used = new Set<string>();
  for (const { lane, payload, messageId, expiresAtMs } of records.slice(await countCopies())) {
    // Two authors may have used one id, which one author cannot.
    const record = {
      lane: lanes[lane] as string,
      payload,
      expiresAtMs,
      messageId: used.has(messageId) ? randomHex(32) : messageId,
    };
    used.add(messageId);
    // One at a time, because the outbox keeps order only within a lane.
    await (await target.append(record)).durable;
  }
  const copied = await countCopies();
  if (copied !== records.length) throw adminError("admin/migration-mismatch", `${copied} of ${records.length} records`);
  for (const lane of closed) await target.closeLane(lane);
  return { records: copied, hasGap, lanes };
}

/** The protocol has no end marker, so the signed receipt of a new lane serves as the anchor. */
async function readAll(remuda: Remuda): Promise<{ records: Readable[]; hasGap: boolean }> {
  const { receipt } = await withinRate(remuda, () => remuda.createLane());
  const subscription = remuda.subscribe({ lanes: "all" });
  for (;;) {
    const records: Readable[] = [];
    let hasGap = false;
    try {
      for await (const item of subscription) {
        hasGap ||= item.kind === "gap";
        if (item.kind !== "standard-record") continue;
        if (item.receipt === receipt) return { records, hasGap };
        if (!item.payload)
          throw adminError("admin/migration-mismatch", `record ${item.sequence} cannot be decrypted; pass \`copy\``);
        if (item.record === "application") records.push(item as Readable);
      }
      throw RemudaError.client("client/closed");
    } catch (thrown) {
      if (RemudaError.from(thrown).code !== "provider/cursor-too-old") throw thrown;
      await subscription.acceptGap();
    }
  }
}

async function withinRate<T>(remuda: Remuda, request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (thrown) {
      if (RemudaError.from(thrown).code !== "provider/rate-limited") throw thrown;
      await remuda.wait(1_000);
    }
  }
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}
