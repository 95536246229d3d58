/**
 * Lets the provider hide the old edits of documents from members. `spec/SNAPSHOTS.md` of the repository has the rules.
 * The owner reads those records first, because a reader accepts a hash in the place of each that it has vouched for.
 */
import { storeClient } from "../../cbqs/store/client.js";
import type { Batch, PlaceKey } from "../../cbqs/store/types.js";
import { jsonObject } from "../../common/http.js";
import { earlier, placeKey } from "../../common/place.js";
import { isTable } from "../../documents/author-table.js";
import { pack } from "../../documents/content.js";
import { costOf } from "../../documents/cost.js";
import { decode, type Entry, PART, UPDATE } from "../../documents/message.js";
import { isMark, markEntries, placeOf, pointOf, readMarks } from "../../documents/proof-mark.js";
import { adminError } from "../base/error.js";
import { LaneStore, type Snapshot } from "../records/archive.js";
import { recordsBeside } from "../records/lacked-edits.js";
import { recordsOf } from "../records/read-lane.js";
import type { Owner } from "./owner.js";
import type { StoreRequests } from "./store-request.js";

/** The places of the first and the last record of a statement. */
export interface Edits {
  first: PlaceKey;
  last: PlaceKey;
}

/** The provider's word that an old snapshot covers a lane through a batch. */
interface Due {
  lane: string;
  through: PlaceKey;
  statement: string | null;
}

/** Answers for the lanes that wait, until it has read `maxBatches`. Each lane counts as 256 of them. */
export async function hideOldEdits(owner: Owner, request: StoreRequests, maxBatches: number): Promise<void> {
  await owner.withClient(async (remuda) => {
    const answered = new Set<string>();
    for (let left = maxBatches; left > 0; ) {
      const lanes = jsonObject(await request("summary/hideable", ""))?.lanes;
      if (!Array.isArray(lanes)) throw adminError("admin/unreachable", "it did not list the documents with old edits");
      // A provider that repeats a question must not keep the owner busy.
      const open = (lanes as Due[]).filter((due) => !answered.has(JSON.stringify(due)));
      if (open.length === 0) return;
      for (const due of open) {
        if (left <= 0) return;
        answered.add(JSON.stringify(due));
        const { read, ...answer } = await answerFor(owner, new LaneStore(storeClient(remuda), due.lane), due);
        await request("summary/hide", JSON.stringify({ lane: due.lane, ...answer }));
        left -= Math.max(read, 256);
      }
    }
  });
}

interface Answer {
  statement?: string | undefined;
  /** The owner will state no more through this place. Empty while it has more to read. */
  settled: PlaceKey;
  read: number;
}

/** Extends the last statement by at most one page of the lane's history. */
async function answerFor(owner: Owner, store: LaneStore, due: Due): Promise<Answer> {
  const index = await store.index();
  const snapshot = await store.snapshot(index);
  if (!snapshot) return { settled: due.through, read: 0 };
  const known = due.statement === null ? undefined : await owner.statedEdits(store.lane, due.statement);
  const page = await store.client.history(store.lane, known ? placeBefore(known.last) : "");
  const batches = page.batches.filter(({ end }) => end.place <= earlier(due.through, snapshot.end.place));
  const read = batches.length;
  const isFromStart = !known && !page.expired;
  const proven = await withoutHoles(store, batches, isFromStart);
  const hidden = hideable(store, snapshot, proven);
  const [start, end] = [hidden[0], hidden.at(-1)];
  if (!start || !end || end.end.place <= (known?.last ?? "")) return { settled: due.through, read };
  await advanceMark(store, snapshot, isFromStart ? "" : start.end.place, end);
  const first = known?.last === start.end.place ? known.first : placeKey(start.end.brokerEpoch, start.firstSequence);
  const edits: Edits = { first, last: end.end.place };
  const [statement] = await owner.signOrders([{ lane: store.lane, atMs: Date.now(), edits }]);
  return { statement, settled: edits.last < due.through ? "" : due.through, read };
}

/** The first batches, as far as the summary shows that the provider has left none out. */
async function withoutHoles({ client, lane }: LaneStore, batches: Batch[], isFromStart: boolean): Promise<Batch[]> {
  if (!batches[0]) return [];
  const after = isFromStart ? "" : pointOf(batches[0].end);
  const [spans = []] = await client.summary([{ lane, after, points: [] }]);
  const listed = spans.filter(({ lanes }) => lanes.length > 0).map(({ end }) => end);
  if (!isFromStart) listed.unshift(after);
  return takeWhile(batches, ({ end }, index) => pointOf(end) === listed[index]);
}

/** The first batches that have only edits, and that a reader of the snapshot does not need. */
function hideable(store: LaneStore, snapshot: Snapshot, batches: Batch[]): Batch[] {
  const edits = takeWhile(batches, (batch) => recordsOf(store, [batch]).every(isEdit));
  const needed = new Set(
    recordsBeside(snapshot, store, edits)
      .filter((it) => !isTableRecord(it))
      .map(([, , record]) => record),
  );
  return takeWhile(edits, ({ records }) => !records.some((record) => needed.has(record)));
}

function isEdit(entry: Entry): boolean {
  const message = decode(entry[0]);
  if (message?.kind === UPDATE) return costOf(message.bytes).verdict !== "malformed";
  return message?.kind === PART || isTableRecord(entry);
}

/** A copy appends the table of a document's authors. */
const isTableRecord = ([payload]: Entry): boolean => isTable([payload, 0]);

/**
 * A reader proves a snapshot from its mark on, and needs the edits for that. The owner has compared those after `from`
 * with the snapshot, so it publishes it again with its mark after them.
 */
async function advanceMark(store: LaneStore, snapshot: Snapshot, from: PlaceKey, { end }: Batch): Promise<void> {
  const mark = readMarks(snapshot.entries);
  const proven = placeOf(pointOf(mark.unproven ? mark.unproven.after : snapshot.end));
  if (proven < from || proven >= end.place) return;
  const unproven = end.place < snapshot.end.place ? { after: end } : null;
  const entries = [...snapshot.entries.filter((entry) => !isMark(entry)), ...markEntries({ ...mark, unproven })];
  await store.publishCopy(pack(entries), snapshot.end);
}

function placeBefore(place: PlaceKey): PlaceKey {
  const number = BigInt(`0x${place}`);
  return number === 0n ? "" : (number - 1n).toString(16).padStart(32, "0");
}

function takeWhile<T>(items: T[], holds: (item: T, index: number) => boolean): T[] {
  const end = items.findIndex((item, index) => !holds(item, index));
  return end < 0 ? items : items.slice(0, end);
}
