/** Copies retained records in the order of their stream, and reads them back verified. */
import { substituteId } from "../access/place-map.js";
import { placeOf } from "../access/stored-items.js";
import { mayApply } from "../authors/documents.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { requireChecked, signatureOf } from "./copy-authors.js";
import { isEqual, type LaneCopy, requireListedAsCreated, withinRate } from "./copy-lanes.js";
import type { AnyRecord, PlaceRecorder } from "./copy-places.js";
import type { Progress } from "./copy-progress.js";
import { markEnd } from "./end-place.js";
import { adminError } from "./error.js";
import { type End, readToEnd } from "./read-records.js";
import { whenOpen } from "./session.js";
import type { StreamClass } from "./types.js";

type Readable = AnyRecord & { payload: Uint8Array };
type Records = AsyncGenerator<Readable, void>;

const RETRY_MS = 250;

/** The target has lost its connection, and perhaps its latest records. The copy must compare it with the source again. */
export class Interruption extends RemudaError {
  constructor() {
    super({
      code: "client/no-session",
      remedy: "retry",
      meaning: "The copy kept losing its connection. Run it again.",
    });
  }
}

export interface RecordCopy {
  source: Remuda;
  /** Null in a dry run, like `end`. */
  target: Remuda | null;
  end: End | null;
  deliveryClass: StreamClass;
  lanes: LaneCopy[];
  /** Whether records that no key decrypts are counted and left behind. Otherwise they end the copy. */
  skipsUnreadable: boolean;
  /** Whether the stream has had authors since its first record. */
  isStrict: boolean;
  places: PlaceRecorder;
  progress: Progress;
}

export interface RecordCounts {
  records: number;
  unreadable: number;
  hasGap: boolean;
}

/**
 * Copies the records of the `chosen` lanes. The target may hold a prefix from an interrupted run.
 * Nothing else may write to either stream.
 */
export async function copyRecords(copy: RecordCopy, chosen: LaneCopy[]): Promise<RecordCounts> {
  const { target, deliveryClass, places, progress } = copy;
  const lanes = new Map(chosen.map(({ from, to }) => [from, to]));
  const counts = { records: 0, unreadable: 0, hasGap: false };
  if (!target) {
    for await (const { payload } of originalsOf(copy, lanes, counts)) progress.add("verify", 1, payload.length);
    return counts;
  }
  let originals = originalsOf(copy, lanes);
  for await (const [, { payload }] of pairs(originals, target, lanes, deliveryClass))
    progress.add("copy", 1, payload.length);
  await sendAll(originals, target, lanes, progress);

  originals = originalsOf(copy, lanes, counts);
  for await (const [original, copied] of pairs(originals, target, lanes, deliveryClass)) {
    places.add(original, copied);
    progress.add("verify", 1, copied.payload.length);
  }
  if (!(await originals.next()).done)
    throw adminError("admin/migration-mismatch", `record ${counts.records} is missing`);
  return counts;
}

/** It checks the provider's list of lanes against the records. The pass that has `counts` also fills the place map. */
async function* originalsOf(copy: RecordCopy, lanes: Map<string, string>, counts?: RecordCounts): Records {
  const listed = new Set(copy.lanes.map(({ from }) => from));
  for await (const item of readToEnd(copy.source, copy.end)) {
    if (item.kind === "transition" || item.kind === "snapshot") continue;
    if (counts) {
      copy.places.see(item);
      counts.hasGap ||= item.kind === "gap";
    }
    if (item.kind === "gap") continue;
    if (item.record === "lane-created" && item.payload) requireListedAsCreated(copy.lanes, [item.payload]);
    if (item.record !== "application") continue;
    if (!listed.has(item.lane))
      throw adminError("admin/copy-incomplete", `lane ${item.lane} has records, but is not listed`);
    if (!lanes.has(item.lane)) continue;
    if (!item.payload && (!copy.skipsUnreadable || item.sealed === "encryption/no-key"))
      throw adminError("admin/migration-mismatch", `record ${item.sequence} cannot be decrypted; pass \`copy\``);
    requireChecked(copy.source, item);
    // Any lane of a fast stream may be read as a document, which would accept the owner's copy of a forged edit.
    if (item.kind === "record" && item.authorship && !mayApply(item.authorship, copy.isStrict)) continue;
    if (counts) counts[item.payload ? "records" : "unreadable"] += 1;
    if (item.payload) yield item as Readable;
  }
}

/** Pairs each record in the target's lanes with the next original, which it must equal. */
async function* pairs(
  originals: Records,
  target: Remuda,
  lanes: Map<string, string>,
  deliveryClass: StreamClass,
): AsyncGenerator<[original: Readable, copy: Readable]> {
  const copied = new Set(lanes.values());
  let count = 0;
  for await (const item of readToEnd(target, await withinRate(target, () => markEnd(target, deliveryClass)))) {
    if (!("record" in item) || item.record !== "application" || !copied.has(item.lane)) continue;
    const { value: original } = await originals.next();
    count += 1;
    if (!original || lanes.get(original.lane) !== item.lane || !isEqual(original.payload, item.payload ?? undefined))
      throw adminError("admin/migration-mismatch", `record ${count}`);
    yield [original, item as Readable];
  }
}

/** Sends one record at a time. The outbox would keep order only within a lane, and would drop records past `expiresAtMs`. */
async function sendAll(originals: Records, target: Remuda, lanes: Map<string, string>, progress: Progress) {
  let isInterrupted = false;
  target.addEventListener("status", ({ detail }) => {
    isInterrupted ||= detail.connection !== "open";
  });
  for await (const original of originals) {
    const { payload, expiresAtMs } = original;
    const record = { lane: lanes.get(original.lane) as string, payload, expiresAtMs, ...signatureOf(original) };
    for (let { messageId } = original; !isInterrupted; ) {
      const refusal = await target.send({ ...record, messageId }).then(() => null, RemudaError.from);
      if (!refusal) break;
      const { code, remedy } = refusal;
      if (code === "provider/idempotency-conflict" && messageId === original.messageId)
        messageId = substituteId(messageId, placeOf(original));
      else if (code === "client/no-session" || code === "command/outcome-unknown") isInterrupted = true;
      else if (remedy !== "retry" || code === "provider/backpressure") throw refusal;
      else {
        progress.wait(refusal.toFailure());
        await target.wait(RETRY_MS);
      }
    }
    if (isInterrupted) {
      await whenOpen(target);
      throw new Interruption();
    }
    progress.add("copy", 1, payload.length);
  }
}
