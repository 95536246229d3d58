/** Copies the content of a lane of a fast stream, and reads it back verified. It needs no Yjs. */
import type { Remuda } from "../cbqs/remuda.js";
import type { Checkpoint, PlaceKey } from "../cbqs/store/types.js";
import type { AppendRecord } from "../cbqs/types.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex } from "../common/hex.js";
import { earlier } from "../common/place.js";
import { isTable } from "../documents/author-table.js";
import { entriesOf, pack } from "../documents/content.js";
import { type Entry, encode, Joiner, split, UPDATE } from "../documents/message.js";
import { markEntries, readMarks } from "../documents/proof-mark.js";
import type { LaneReader } from "./archive.js";
import { TIMEOUT_MS } from "./chain.js";
import { requireChecked, tableRecords } from "./copy-authors.js";
import { adminError } from "./error.js";

/** Appends that await their receipt together. */
const WINDOW = 32;

/** The Yjs update that changes nothing. A snapshot must have an update. */
export const EMPTY_UPDATE: Entry = updateEntry(Uint8Array.of(0, 0));

export interface LaneContent {
  /** The entries of the snapshot, and then the later records. */
  entries: Entry[];
  hasSnapshot: boolean;
  /** Whether records are gone or unreadable, and no readable snapshot covers them. */
  hasGap: boolean;
  /** The records that no key decrypts and no snapshot covers. */
  unreadable: number;
  end: Checkpoint | null;
  /** The place through which the readable snapshot is whole. It is the start of its unproven part, if it has one. */
  covered: PlaceKey;
  /** The end of the readable snapshot. */
  snapshotEnd: Checkpoint | null;
  /** The later batches. */
  places: Set<PlaceKey>;
}

/** With `skipsUnproven`, it does not read the unproven part of the snapshot again, so the result proves nothing. */
export async function readLane(reader: LaneReader, { skipsUnproven = false } = {}): Promise<LaneContent> {
  return readAfter(await reader.current(), reader, skipsUnproven);
}

async function readAfter(file: Uint8Array | null, reader: LaneReader, skipsUnproven: boolean): Promise<LaneContent> {
  const opened = file && (await reader.open(file));
  const snapshot = opened instanceof RemudaError ? null : opened;
  const base = snapshot && entriesOf(snapshot.content);
  const after = snapshot && base ? snapshot.end.place : "";
  // The snapshot's author may have lacked edits that the index hid, so its unproven part is read again.
  const { unproven } = readMarks(base ?? []);
  const covered = unproven ? earlier(after, unproven.after?.place ?? "") : after;
  const { batches, expired, end, snapshot: indexed } = await reader.records(skipsUnproven ? after : covered);
  if (indexed && !file) {
    // A writer may have published the first snapshot meanwhile.
    const first = await reader.current();
    if (first) return readAfter(first, reader, skipsUnproven);
    throw adminError("admin/copy-incomplete", `the snapshot of lane ${reader.lane} is listed, but not served`);
  }
  const content = {
    entries: base ?? [],
    hasSnapshot: file !== null,
    hasGap: expired > after || Boolean(file && !base),
    unreadable: 0,
    end,
    covered,
    snapshotEnd: snapshot && base ? snapshot.end : null,
    places: new Set(batches.map(({ end }) => end.place)),
  };
  for (const { records, committedAtMs, end } of batches) {
    for (const record of records) {
      requireChecked(reader.remuda, record);
      if (record.payload) content.entries.push([record.payload, Number(committedAtMs), record]);
      else if (end.place > after) content.unreadable += 1;
    }
  }
  content.hasGap ||= content.unreadable > 0;
  return content;
}

/**
 * Appends the updates that the target lacks, verifies them, and publishes a snapshot with `marks`.
 * Records with authors follow that snapshot, as in the source. Only a client with Yjs can add them to its table of authors.
 * `isShared` says that members may write to the target. Its index may hide their edits, so readers must prove that lane.
 */
export async function copyDocument(
  entries: Entry[],
  target: LaneReader,
  { partBytes, marks, isShared }: { partBytes?: number; marks: Entry[]; isShared?: boolean },
): Promise<void> {
  const { remuda, lane } = target;
  const all = [...(await updatesOf(entries))];
  const firstChecked = remuda.worker.layer ? all.findIndex(([, { isChecked }]) => isChecked) : -1;
  const [base, later] = firstChecked >= 0 ? [all.slice(0, firstChecked), all.slice(firstChecked)] : [all, []];
  const readCopy = (): Promise<LaneContent> => readLane(target, { skipsUnproven: true });
  let copy = await readCopy();
  const lacking = async (wanted: typeof all): Promise<Update[]> => {
    const present = await updatesOf(copy.entries);
    return wanted.flatMap(([digest, update]) => (present.has(digest) ? [] : [update]));
  };
  const append = async (records: Copy[], wanted: typeof all, ordered: boolean): Promise<void> => {
    await appendAll(remuda, lane, records, ordered);
    copy = await readCopy();
    if ((await lacking(wanted)).length > 0) throw adminError("admin/migration-mismatch", `lane ${lane}`);
  };
  const recordsOf = (bytes: Uint8Array, signAs: string | null): Copy[] =>
    split(bytes, partBytes).map((payload) => ({ payload, signAs }));

  const parts = (await lacking(base)).flatMap(({ bytes }) => recordsOf(bytes, null));
  // Readers take a table of authors from the owner's record, because a short history is read without its snapshot.
  const tables = remuda.worker.layer ? entries.filter(isTable) : [];
  if (parts.length > 0)
    await append([...tables.flatMap(([payload]) => tableRecords(payload, partBytes)), ...parts], base, false);
  if (copy.hasGap) throw adminError("admin/migration-mismatch", `lane ${lane} has lost records`);
  const lacksMark =
    (readMarks(marks).isUnprovable && !readMarks(copy.entries).isUnprovable) ||
    (entries.some(acceptsGap) && !copy.entries.some(acceptsGap));
  // A snapshot from here would drop the authors of what members have written to the target. Their next one keeps them.
  const copied = new Set(all.map(([digest]) => digest));
  const hasOwnAuthors = [...(await updatesOf(copy.entries))].some(([digest, it]) => it.author && !copied.has(digest));
  // The provider archives a lane's records only once it has a snapshot.
  if (copy.end && (lacksMark || (all.length > 0 && ((parts.length > 0 && !hasOwnAuthors) || !copy.hasSnapshot)))) {
    const content = copy.entries.length > 0 ? copy.entries : [EMPTY_UPDATE];
    const unproven = isShared ? markEntries({ unproven: { after: copy.snapshotEnd }, isUnprovable: false }) : [];
    await target.publish(pack([...content, ...entries.filter(acceptsGap), ...marks, ...unproven, ...tables]), copy.end);
  }
  if (later.length === 0) return;
  // The first record with some content names its author, so the order matters.
  const signed = (await lacking(later)).flatMap(({ bytes, author }) => recordsOf(bytes, author));
  if (signed.length > 0) await append(signed, later, true);
}

/** A snapshot's own marks have the time zero. This one lets readers accept a gap. */
function acceptsGap([payload, atMs]: Entry): boolean {
  return atMs === 0 && payload[0] === 255;
}

export function updateEntry(update: Uint8Array): Entry {
  return [encode(UPDATE, [], update), 0];
}

type Copy = Pick<AppendRecord, "payload" | "signAs">;

export async function appendAll(remuda: Remuda, lane: string, records: Copy[], ordered: boolean): Promise<void> {
  for (let at = 0; at < records.length; at += WINDOW) {
    const signal = AbortSignal.timeout(2 * TIMEOUT_MS);
    const append = async (record: Copy): Promise<unknown> =>
      (await remuda.append({ ...record, lane, ordered })).durable;
    await abortable({ signal }, () => Promise.all(records.slice(at, at + WINDOW).map(append))).catch((thrown) => {
      throw signal.aborted ? adminError("admin/not-stored", `lane ${lane} took no records for a minute`) : thrown;
    });
  }
}

interface Update {
  bytes: Uint8Array;
  /** Whether it comes from records whose signatures were checked, and not from a snapshot. */
  isChecked: boolean;
  author: string | null;
}

/** Whole updates, by their digests. A repeated update counts where it came first. */
export async function updatesOf(entries: Entry[]): Promise<Map<string, Update>> {
  const [joiner, updates] = [new Joiner(), new Map<string, Update>()];
  for (const entry of entries) {
    const bytes = joiner.take(...entry);
    if (!bytes) continue;
    const digest = bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array(bytes))));
    const update = { bytes, isChecked: Boolean(entry[2]?.authorship), author: joiner.author };
    if (!updates.has(digest)) updates.set(digest, update);
  }
  return updates;
}
