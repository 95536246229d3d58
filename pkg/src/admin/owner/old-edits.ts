/**
 * Lets the provider hide the old edits of documents from members. `spec/SNAPSHOTS.md` of the repository has the rules.
 * The owner reads those records first, because a reader accepts a hash in the place of each that it has vouched for.
 */
import { storeClient } from "../../cbqs/page/store/client.js";
import type { Batch, PlaceKey } from "../../cbqs/store/types.js";
import { jsonObject } from "../../common/http.js";
import { earlier, placeKey } from "../../common/place.js";
import { pack } from "../../documents/content.js";
import { decode, PART, UPDATE } from "../../documents/message.js";
import { Meter } from "../../documents/meter.js";
import { isMark, markEntries, placeOf, pointOf, readMarks } from "../../documents/proof-mark.js";
import { chunks } from "../base/each.js";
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
  /** The last batch that the owner has read. */
  checked: PlaceKey;
  statement: string | null;
}

const STATEMENTS_PER_REQUEST = 512;
/** The largest snapshot has this many parts of 64 bytes. */
const MAX_PARTS = 1 << 20;

/** The first lanes that wait for statements. */
export async function listDue(request: StoreRequests): Promise<Due[]> {
  const lanes = jsonObject(await request("summary/hideable", ""))?.lanes;
  if (!Array.isArray(lanes)) throw adminError("admin/unreachable", "it did not list the documents with old edits");
  return lanes;
}

/** Answers for the lanes that wait, until it has read `maxBatches`. Each lane counts as 256 of them. */
export async function hideOldEdits(owner: Owner, request: StoreRequests, maxBatches: number): Promise<void> {
  await owner.withClient(async (remuda) => {
    const answered = new Set<string>();
    for (let left = maxBatches; left > 0; ) {
      // A provider that repeats a question must not keep the owner busy.
      const open = (await listDue(request)).filter((due) => !answered.has(JSON.stringify(due)));
      if (open.length === 0) return;
      for (const due of open) {
        if (left <= 0) return;
        answered.add(JSON.stringify(due));
        const answer = await answerFor(owner, new LaneStore(storeClient(remuda), due.lane), due);
        await send(request, due.lane, answer);
        left -= Math.max(answer.read, 256);
      }
    }
  });
}

interface Answer {
  statements: string[];
  /** The statements cover the edits through this batch. */
  checked: PlaceKey;
  /** The owner will state no more through this place. Empty while it has more to read. */
  settled: PlaceKey;
  read: number;
}

async function send(request: StoreRequests, lane: string, { statements, checked, settled }: Answer): Promise<void> {
  const parts = chunks(statements, STATEMENTS_PER_REQUEST);
  const last = parts.pop() ?? [];
  for (const part of parts)
    await request("summary/hide", JSON.stringify({ lane, statements: part, checked: "", settled: "" }));
  await request("summary/hide", JSON.stringify({ lane, statements: last, checked, settled }));
}

/** Reads at most one page of the lane's history. */
async function answerFor(owner: Owner, store: LaneStore, due: Due): Promise<Answer> {
  const nothing = { statements: [], checked: "", settled: due.through, read: 0 };
  const snapshot = await store.snapshot(await store.index());
  if (!snapshot) return nothing;
  const known = due.statement === null ? undefined : await owner.statedEdits(store.lane, due.statement);
  const page = await store.pageFrom(due.checked);
  const batches = page.batches.filter(({ end }) => end.place <= earlier(due.through, snapshot.end.place));
  const read = batches.length;
  const isFromStart = !due.checked && !page.expired;
  const proven = await withoutHoles(store, batches, isFromStart);
  const covered = coveredBy(snapshot, store, proven);
  const [start, end] = [covered[0], covered.at(-1)];
  if (!start || !end || end.end.place <= due.checked) return { ...nothing, read };
  await advanceMark(store, snapshot, isFromStart ? "" : start.end.place, end);
  const isContinued = start.end.place === due.checked && known?.last === due.checked;
  const unchecked = covered.filter(({ end }) => end.place > due.checked);
  const runs = runsOfEdits(unchecked, isContinued ? known : undefined);
  const statements = await owner.signOrders(runs.map((edits) => ({ lane: store.lane, atMs: Date.now(), edits })));
  const checked = end.end.place;
  return { statements, checked, settled: checked < due.through ? "" : due.through, read };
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

/** The first batches whose edits a reader of the snapshot does not need. */
function coveredBy(snapshot: Snapshot, store: LaneStore, batches: Batch[]): Batch[] {
  // This throws for a record that may become readable.
  recordsOf(store, batches);
  const lacked = recordsBeside(snapshot, store, batches).filter(([payload]) => isEdit(payload));
  const needed = new Set(lacked.map(([, , record]) => record));
  return takeWhile(batches, ({ records }) => !records.some((record) => needed.has(record)));
}

/** Each record that is no edit ends a run. `previous` is the run that ends just before the batches. */
function runsOfEdits(batches: Batch[], previous: Edits | undefined): Edits[] {
  let open = previous && { ...previous };
  const runs = open ? [open] : [];
  for (const { records, end } of batches) {
    for (const { payload, sequence } of records) {
      const place = placeKey(end.brokerEpoch, sequence);
      if (!payload || !isEdit(payload)) open = undefined;
      else if (open) open.last = place;
      else {
        open = { first: place, last: place };
        runs.push(open);
      }
    }
    if (open) open.last = end.place;
  }
  return runs;
}

/** A message may start with the same byte as an edit, so the whole record must have an edit's form. */
function isEdit(payload: Uint8Array): boolean {
  const message = decode(payload);
  if (message?.kind === PART) {
    const [, index = 0, count = 0] = message.numbers;
    return count > 1 && count <= MAX_PARTS && index < count;
  }
  if (message?.kind !== UPDATE) return false;
  let ranges = 0;
  return new Meter().scan(message.bytes, () => ranges++) && ranges > 0;
}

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

function takeWhile<T>(items: T[], holds: (item: T, index: number) => boolean): T[] {
  const end = items.findIndex((item, index) => !holds(item, index));
  return end < 0 ? items : items.slice(0, end);
}
