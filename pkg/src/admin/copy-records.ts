/** Copies the retained records of one standard stream to another, and reads them back verified. */
import type { Remuda } from "../cbqs/remuda.js";
import type { StandardRecordItem } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { requireChecked, signatureOf } from "./copy-authors.js";
import { copyLanes, finishLanes, isEqual, requireListedAsCreated, withinRate } from "./copy-lanes.js";
import { markEnd } from "./end-place.js";
import { adminError } from "./error.js";
import { randomHex } from "./keys.js";
import type { MigrationResult } from "./state.js";

type Readable = StandardRecordItem & { payload: Uint8Array };

/** The target may hold a prefix from an interrupted run. Nothing else may write to either stream. */
export async function copyRecords(source: Remuda, target: Remuda): Promise<MigrationResult> {
  const laneCopies = await copyLanes(source, target);
  const lanes = Object.fromEntries(laneCopies.map(({ from, to }) => [from, to]));
  const { records, laneEvents, hasGap } = await readAll(source);
  requireListedAsCreated(laneCopies, laneEvents);
  const unlisted = records.find(({ lane }) => !lanes[lane]);
  if (unlisted) throw adminError("admin/copy-incomplete", `lane ${unlisted.lane} has records, but is not listed`);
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
  for (const { lane, payload, messageId, expiresAtMs, ...signed } of records.slice(await countCopies())) {
    // Two authors may have used one id, which one author cannot.
    const record = {
      lane: lanes[lane] as string,
      payload,
      expiresAtMs,
      ...signatureOf(signed),
      messageId: used.has(messageId) ? randomHex(32) : messageId,
    };
    used.add(messageId);
    // One at a time, because the outbox keeps order only within a lane.
    await (await target.append(record)).durable;
  }
  const copied = await countCopies();
  if (copied !== records.length) throw adminError("admin/migration-mismatch", `${copied} of ${records.length} records`);
  return { records: copied, hasGap, lanes: await finishLanes(target, laneCopies) };
}

/** The protocol has no end marker, so the signed receipt of a new lane serves as the anchor. */
async function readAll(remuda: Remuda): Promise<{ records: Readable[]; laneEvents: Uint8Array[]; hasGap: boolean }> {
  const { receipt } = await withinRate(remuda, () => markEnd(remuda));
  const subscription = remuda.subscribe({ lanes: "all" });
  for (;;) {
    const records: Readable[] = [];
    const laneEvents: Uint8Array[] = [];
    let hasGap = false;
    try {
      for await (const item of subscription) {
        hasGap ||= item.kind === "gap";
        if (item.kind !== "standard-record") continue;
        if (item.receipt === receipt) return { records, laneEvents, hasGap };
        if (!item.payload)
          throw adminError("admin/migration-mismatch", `record ${item.sequence} cannot be decrypted; pass \`copy\``);
        if (item.record === "lane-created") laneEvents.push(item.payload);
        if (item.record !== "application") continue;
        requireChecked(remuda, item);
        records.push(item as Readable);
      }
      throw RemudaError.client("client/closed");
    } catch (thrown) {
      if (RemudaError.from(thrown).code !== "provider/cursor-too-old") throw thrown;
      await subscription.acceptGap();
    }
  }
}
