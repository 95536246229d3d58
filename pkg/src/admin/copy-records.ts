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
/** Null stands for records that have expired. */
type Records = AsyncGenerator<Readable | null, void>;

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
  /** Whether the target's records are known to be copies. Their originals may then expire before they are compared. */
  hasBegun: boolean;
  /** Stores that fact for a later run. */
  begin(): Promise<void>;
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
  const { target, places, progress } = copy;
  const lanes = new Map(chosen.map(({ from, to }) => [from, to]));
  const counts = { records: 0, unreadable: 0, hasGap: false };
  if (!target) {
    for await (const it of originalsOf(copy, lanes, counts)) if (it) progress.add("verify", 1, it.payload.length);
    return counts;
  }
  let originals = new Originals(originalsOf(copy, lanes));
  for await (const [, { payload }] of pairs(originals, target, lanes, copy)) progress.add("copy", 1, payload.length);
  await copy.begin();
  await sendAll(originals, target, lanes, progress);

  originals = new Originals(originalsOf(copy, lanes, counts));
  for await (const [original, copied] of pairs(originals, target, lanes, { ...copy, hasBegun: true })) {
    if (original) places.add(original, copied);
    else places.skip(copied);
    if (!original) counts.records += 1;
    progress.add("verify", 1, copied.payload.length);
  }
  if (await originals.peek()) throw adminError("admin/migration-mismatch", `record ${counts.records} is missing`);
  return counts;
}

/** A cursor over the source's records. */
class Originals {
  /** Whether records have expired just before the next one, or before the end. */
  followsGap = false;
  #next: Readable | undefined;

  constructor(private readonly records: Records) {}

  async peek(): Promise<Readable | undefined> {
    while (!this.#next) {
      const { done, value } = await this.records.next();
      if (done) break;
      if (value) this.#next = value;
      else this.followsGap = true;
    }
    return this.#next;
  }

  async take(): Promise<Readable | undefined> {
    const next = await this.peek();
    [this.#next, this.followsGap] = [undefined, false];
    return next;
  }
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
    if (item.kind === "gap") {
      yield null;
      continue;
    }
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

/** Pairs each record in the target's lanes with the next original, which it must equal. Null is an expired original. */
async function* pairs(
  originals: Originals,
  target: Remuda,
  lanes: Map<string, string>,
  { deliveryClass, hasBegun }: RecordCopy,
): AsyncGenerator<[original: Readable | null, copy: Readable]> {
  const copied = new Set(lanes.values());
  let count = 0;
  for await (const item of readToEnd(target, await withinRate(target, () => markEnd(target, deliveryClass)))) {
    if (!("record" in item) || item.record !== "application" || !copied.has(item.lane)) continue;
    const original = await originals.peek();
    count += 1;
    const mayHaveExpired = hasBegun && originals.followsGap;
    const isCopy =
      original &&
      lanes.get(original.lane) === item.lane &&
      isEqual(original.payload, item.payload ?? undefined) &&
      // An expired record may have had the same payload.
      (!mayHaveExpired || item.messageId === original.messageId || item.messageId === substituteOf(original));
    if (!isCopy && !(mayHaveExpired && item.payload)) throw adminError("admin/migration-mismatch", `record ${count}`);
    if (isCopy) await originals.take();
    yield [isCopy ? original : null, item as Readable];
  }
}

function substituteOf(original: Readable): string {
  return substituteId(original.messageId, placeOf(original));
}

/** Sends one record at a time. The outbox would keep order only within a lane, and would drop records past `expiresAtMs`. */
async function sendAll(originals: Originals, target: Remuda, lanes: Map<string, string>, progress: Progress) {
  let isInterrupted = false;
  target.addEventListener("status", ({ detail }) => {
    isInterrupted ||= detail.connection !== "open";
  });
  for (let original = await originals.take(); original; original = await originals.take()) {
    const { payload, expiresAtMs } = original;
    const record = { lane: lanes.get(original.lane) as string, payload, expiresAtMs, ...signatureOf(original) };
    for (let { messageId } = original; !isInterrupted; ) {
      const refusal = await target.send({ ...record, messageId }).then(() => null, RemudaError.from);
      if (!refusal) break;
      const { code, remedy } = refusal;
      if (code === "provider/idempotency-conflict" && messageId === original.messageId)
        messageId = substituteOf(original);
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
