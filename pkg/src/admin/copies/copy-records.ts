/** Copies retained records in the order of their stream, and reads them back verified. */
import { substituteId } from "../../access/succession/place-map.js";
import { placeBefore } from "../../access/succession/stored-items.js";
import type { ErasedItem } from "../../cbqs/erasure-types.js";
import { REFUSED_AUTHORSHIPS } from "../../cbqs/messages/message.js";
import { epochOf, erasedItem, isAppended, type PlacedItem, placeOf } from "../../cbqs/messages/placed.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { AppendRecord, GapItem, RecordItem, StandardRecordItem } from "../../cbqs/types.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { adminError } from "../base/error.js";
import type { StreamClass } from "../base/types.js";
import { type Copy, requireChecked, signatureOf } from "../records/copy-authors.js";
import { isEqual, type LaneCopy, requireListedAsCreated, withCompanions } from "../records/copy-lanes.js";
import type { PlaceRecorder } from "../records/copy-places.js";
import type { Progress } from "../records/copy-progress.js";
import { type End, markEnd, type ProvenPlace, provenPlaceOf } from "../records/end-place.js";
import { readToEnd } from "../records/read-records.js";
import { Tally } from "../records/tally.js";
import type { MigrationResult } from "../state/state.js";
import type { Splitter } from "./copy-parts.js";
import { RecordSender, type WithNewHolder } from "./record-sender.js";
import { type Origin, SentRecords } from "./sent-records.js";
import type { SnapshotReach } from "./snapshot-reach.js";

/** `isLeading` marks every part of a split record but its last. */
type Readable = (RecordItem | StandardRecordItem) & { payload: Uint8Array; isLeading?: boolean };
/** An erased record gets an empty copy, which the target erases too. Its place and its order then survive the move. */
type Original = Readable | ErasedItem;
type Records = AsyncGenerator<Original | GapItem, void>;

const NO_BYTES = new Uint8Array();

export interface RecordCopy {
  source: Remuda;
  /** Null in a dry run, like `end`. */
  target: Remuda | null;
  end: End | null;
  withNewHolder: WithNewHolder;
  deliveryClass: StreamClass;
  lanes: LaneCopy[];
  /** Whether records that no key decrypts are counted and left behind. Otherwise they end the copy. */
  skipsUnreadable: boolean;
  /** Whether the stream has had authors since its first record. */
  isStrict: boolean;
  /** The places of revocations that the source's history must have. A recovery has none, because it expects a loss. */
  revocations: ProvenPlace[];
  /** Whether the target's records are known to be copies. Their originals may then expire before they are compared. */
  hasBegun: boolean;
  /** Stores that fact for a later run. */
  begin(): Promise<void>;
  /** When each message was erased that only its id identifies in this stream. */
  erasedIds: Map<string, number>;
  /** Erases records of the target. */
  erase(records: { place: PlaceKey; atMs: number }[]): Promise<void>;
  /** Only a fast stream has documents. */
  splitter?: Splitter;
  /** Is called with the source's lane for each retained record that counts as copied. */
  onRecord?(lane: string): void;
  /** By the target's lane. */
  reaches?: Map<string, SnapshotReach>;
  places: PlaceRecorder;
  progress: Progress;
}

/** A stretch that has expired from the source. A fast stream's snapshots and archives may still hold its content. */
export interface ArchiveCopy {
  after: PlaceKey;
  floor: PlaceKey;
  /** Copies a record into a lane of the target, unless an earlier run has done so. `place` is its original's, if any. */
  send(record: Copy & { lane: string }, place: PlaceKey): Promise<void>;
}

type CopyArchives = (stretch: ArchiveCopy) => Promise<void>;

export interface RecordCounts extends Pick<MigrationResult, "dropped"> {
  records: number;
  unreadable: number;
  hasGap: boolean;
}

/**
 * Copies the records of the `chosen` lanes. The target may hold a prefix from an interrupted run.
 * `copyArchives` runs before the first record is sent, and again whenever retention overtakes the copy.
 * Nothing else may write to either stream.
 */
export async function copyRecords(
  copy: RecordCopy,
  chosen: LaneCopy[],
  copyArchives?: CopyArchives,
): Promise<RecordCounts> {
  const { target, places, progress } = copy;
  const lanes = new Map(withCompanions(chosen).map(({ from, to }) => [from, to]));
  const counts = { records: 0, unreadable: 0, hasGap: false };
  if (!target) {
    const send = async ({ payload }: Copy): Promise<void> => progress.add("verify", 1, payload.length);
    const sendOriginal = async (original: Original): Promise<void> => void (original.payload && (await send(original)));
    await new Originals(originalsOf(copy, lanes, counts)).drain(sendOriginal, copyArchives, (record) => {
      counts.records += 1;
      return send(record);
    });
    return counts;
  }
  // The target's records without a retained original.
  const present = new Tally();
  const originals = new Originals(originalsOf(copy, lanes, counts));
  const sent = new SentRecords();
  for await (const [original, copied] of pairs(originals, target, lanes, copy)) {
    await sent.add(original && originOf(original), copied.lane, copied.payload ?? NO_BYTES);
    if (!original && copied.payload) await present.add(copied.lane, copied.payload);
    progress.add("copy", 1, copied.payload?.length ?? 0);
  }
  await copy.begin();

  const sender = new RecordSender(target, progress, copy.withNewHolder);
  const send = async (origin: Origin | null, record: Copy & { lane: string }): Promise<void> => {
    // Both calls take their turn at once, so they see the lanes of an archive in one order.
    await Promise.all([sent.add(origin, record.lane, record.payload), sender.send(record)]);
  };
  const sendOriginal = async (original: Original): Promise<void> => {
    const lane = lanes.get(original.lane) as string;
    if (copy.reaches?.get(lane)?.startsBatch(placeOf(original))) await sender.endBatch(lane);
    await send(originOf(original), { ...recordOf(original, copy), lane });
  };
  await originals.drain(sendOriginal, copyArchives, async (record, place) => {
    if (copy.reaches?.get(record.lane)?.startsBatch(place)) await sender.endBatch(record.lane);
    if (!(await present.remove(record.lane, record.payload))) await send(null, record);
  });
  await sender.flush();

  const erased: { place: PlaceKey; atMs: number }[] = [];
  for await (const copied of copiesIn(target, lanes, copy)) {
    const origin = await sent.take(copied.lane, copied.kind === "erased" ? NO_BYTES : copied.payload);
    copy.reaches?.get(copied.lane)?.take(origin && placeKey(origin.brokerEpoch, origin.sequence), copied);
    if (!origin) {
      places.skip(copied);
      counts.records += 1;
    } else if (!origin.isLeading) places.add(origin, copied);
    if (origin?.erasedAtMs !== undefined && copied.payload)
      erased.push({ place: placeOf(copied), atMs: Number(origin.erasedAtMs) });
    progress.add("verify", 1, copied.payload?.length ?? 0);
  }
  await sent.requireAll();
  if (erased.length > 0) await copy.erase(erased);
  return counts;
}

function originOf(original: Original): Origin {
  const place = { brokerEpoch: epochOf(original), sequence: original.sequence };
  if (original.kind === "erased") return { ...place, erasedAtMs: original.erasedAtMs };
  return { ...place, isLeading: original.isLeading };
}

function recordOf(original: Original, { isStrict }: RecordCopy): Copy & Pick<AppendRecord, "expiresAtMs"> {
  if (original.kind === "erased") return { payload: NO_BYTES, messageId: original.messageId, signedAtMs: null };
  const { payload, expiresAtMs, messageId, authorship } = original;
  // Readers would accept such a record if the owner relayed it.
  const isUnverified = isStrict && (authorship === "unsigned" || authorship === "unknown-key");
  const signature = isUnverified ? { unverified: authorship } : signatureOf(original);
  return { payload, expiresAtMs, messageId, ...signature };
}

/** A cursor over the source's records. */
class Originals {
  /** Whether records have expired just before the next one, or before the end. */
  followsGap = false;
  /** The last stretch that has expired. */
  #gap = { after: "", floor: "" };
  #next: Original | undefined;

  constructor(private readonly records: Records) {}

  /** Passes each remaining record to `send`, and each expired stretch to `copyArchives`, in the order of the stream. */
  async drain(
    send: (original: Original) => Promise<void>,
    copyArchives: CopyArchives | undefined,
    sendArchived: ArchiveCopy["send"],
  ): Promise<void> {
    await this.peek();
    await copyArchives?.({ after: "", floor: this.#gap.floor, send: sendArchived });
    for (let original = await this.take(); original; original = await this.take()) {
      await send(original);
      await this.peek();
      if (this.followsGap) await copyArchives?.({ ...this.#gap, send: sendArchived });
    }
  }

  async peek(): Promise<Original | undefined> {
    while (!this.#next) {
      const { done, value } = await this.records.next();
      if (done) break;
      if (value.kind !== "gap") this.#next = value;
      else {
        const { after, before } = value;
        if (!this.followsGap) this.#gap.after = after ? placeKey(after.brokerEpoch, after.sequence) : "";
        this.#gap.floor = placeBefore(placeKey(before.brokerEpoch, before.sequence));
        this.followsGap = true;
      }
    }
    return this.#next;
  }

  async take(): Promise<Original | undefined> {
    const next = await this.peek();
    [this.#next, this.followsGap] = [undefined, false];
    return next;
  }
}

/** It checks the provider's list of lanes against the records. It also fills `counts` and the place map. */
async function* originalsOf(copy: RecordCopy, lanes: Map<string, string>, counts: RecordCounts): Records {
  const store = storeClient(copy.source);
  const listed = new Map(withCompanions(copy.lanes).map((lane) => [lane.from, lane]));
  const revocations = [...copy.revocations];
  let foreign: ProvenPlace | undefined;
  const drop = (reason: keyof Required<RecordCounts>["dropped"]): void => {
    counts.dropped = { ...counts.dropped, [reason]: (counts.dropped?.[reason] ?? 0) + 1 };
  };
  for await (const item of readToEnd(copy.source, copy.end)) {
    if (item.kind === "transition" || item.kind === "snapshot") continue;
    copy.places.see(item);
    counts.hasGap ||= item.kind === "gap";
    foreign ??= passRevocations(revocations, item);
    if (item.kind === "gap") {
      yield item;
      continue;
    }
    if (item.kind === "erasure-order") continue;
    if (item.kind !== "erased" && item.record === "lane-created" && item.payload)
      await requireListedAsCreated(copy.source, listed, item.payload);
    if (!isAppended(item)) continue;
    if (!listed.has(item.lane))
      throw adminError("admin/copy-incomplete", `lane ${item.lane} has records, but is not listed`);
    if (!lanes.has(item.lane)) {
      drop("deleted");
      continue;
    }
    const erasedAtMs = item.kind === "erased" ? item.erasedAtMs : copy.erasedIds.get(item.messageId);
    if (item.kind === "erased" || erasedAtMs !== undefined) {
      drop("erased");
      yield item.kind === "erased" ? item : erasedItem(item, BigInt(erasedAtMs ?? 0));
      continue;
    }
    if (!item.payload && (!copy.skipsUnreadable || item.sealed === "encryption/no-key"))
      throw adminError("admin/migration-mismatch", `record ${item.sequence} cannot be decrypted; pass \`copy\``);
    requireChecked(store, item);
    // A place from another history would make the copy drop honest records.
    if (foreign && item.authorship === "removed")
      throw adminError(
        "admin/copy-incomplete",
        `its history lacks the revocation ${foreign.digest}; after a restore, run \`remuda stream recover\` first`,
      );
    // Readers skip these records, and would show a relayed copy.
    if (REFUSED_AUTHORSHIPS.includes(item.authorship)) {
      drop(item.authorship as "forged" | "repeated" | "removed");
      continue;
    }
    counts[item.payload ? "records" : "unreadable"] += 1;
    if (!item.payload) continue;
    copy.onRecord?.(item.lane);
    const parts = (await copy.splitter?.records(item.lane, item as Readable)) ?? [item as Readable];
    for (const part of parts) yield part === parts.at(-1) ? part : { ...part, isLeading: true };
  }
}

/** Removes the places that `item` has reached. Returns one of them that has another digest. */
function passRevocations(revocations: ProvenPlace[], item: PlacedItem | GapItem): ProvenPlace | undefined {
  const here =
    item.kind === "gap"
      ? { place: placeBefore(placeKey(item.before.brokerEpoch, item.before.sequence)), digest: null }
      : provenPlaceOf(item);
  const next = revocations.findIndex(({ place }) => place > here.place);
  const reached = revocations.splice(0, next < 0 ? Infinity : next);
  return reached.find(({ digest }) => here.digest && digest !== here.digest);
}

/** Pairs each record of an earlier run with the next original, which it must equal. Null is an expired original. */
async function* pairs(
  originals: Originals,
  target: Remuda,
  lanes: Map<string, string>,
  copy: RecordCopy,
): AsyncGenerator<[original: Original | null, copy: Original]> {
  let count = 0;
  for await (const item of copiesIn(target, lanes, copy)) {
    const original = await originals.peek();
    count += 1;
    const mayHaveExpired = copy.hasBegun && originals.followsGap;
    const hasId = original && (item.messageId === original.messageId || item.messageId === substituteOf(original));
    // The original may have been erased since it was copied. An expired record may have had the same payload.
    const hasContent =
      original?.payload && isEqual(original.payload, item.payload ?? undefined) && (hasId || !mayHaveExpired);
    const isCopy = original && lanes.get(original.lane) === item.lane && (original.payload ? hasContent : hasId);
    const isReadable = item.kind === "erased" || item.payload;
    if (!isCopy && !(mayHaveExpired && isReadable)) throw adminError("admin/migration-mismatch", `record ${count}`);
    if (isCopy) await originals.take();
    yield [isCopy ? original : null, item];
  }
}

/** The appended records in the target's lanes. */
async function* copiesIn(
  target: Remuda,
  lanes: Map<string, string>,
  { deliveryClass }: RecordCopy,
): AsyncGenerator<Original> {
  const copied = new Set(lanes.values());
  for await (const item of readToEnd(target, await markEnd(target, deliveryClass)))
    if (isAppended(item) && copied.has(item.lane)) yield item as Original;
}

/** A copy that an earlier release has begun can have this id. */
function substituteOf(original: Original): string {
  return substituteId(original.messageId, placeOf(original));
}
