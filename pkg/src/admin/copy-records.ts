/** Copies the retained records and the groups of one standard stream to another, and reads the records back verified. */
import type { Remuda } from "../cbqs/remuda.js";
import type { StandardRecordItem } from "../cbqs/types.js";
import { requireChecked, signatureOf } from "./copy-authors.js";
import type { Side } from "./copy-files.js";
import { copyGroups } from "./copy-groups.js";
import { copyLanes, finishLanes, isEqual, type LaneCopy, requireListedAsCreated } from "./copy-lanes.js";
import type { Progress } from "./copy-progress.js";
import { adminError } from "./error.js";
import { randomHex } from "./keys.js";
import { readToEnd } from "./read-records.js";
import type { MigrationResult } from "./state.js";

type Readable = StandardRecordItem & { payload: Uint8Array };
type Records = AsyncGenerator<Readable, void>;

/** The appends that are under way at once. */
const WINDOW = { records: 64, bytes: 2 << 20 };

/** The target may hold a prefix from an interrupted run. Nothing else may write to either stream. */
export async function copyRecords(from: Side, to: Side, progress: Progress): Promise<MigrationResult> {
  const [source, target] = [from.remuda, to.remuda];
  const laneCopies = await copyLanes(source, target);
  const lanes = Object.fromEntries(laneCopies.map(({ from, to }) => [from, to]));
  const found = { hasGap: false };
  const ids = new Set<string>();

  let originals = recordsOf(source, laneCopies, found);
  for await (const [original] of pairs(originals, target, lanes)) {
    ids.add(original.messageId);
    progress.add("copy", 1, original.payload.length);
  }
  await appendAll(originals, target, lanes, ids, progress);

  originals = recordsOf(source, laneCopies, found);
  const sequences = new SequenceMap();
  let records = 0;
  for await (const [original, copy] of pairs(originals, target, lanes)) {
    sequences.add(Number(original.sequence), Number(copy.sequence));
    records += 1;
    progress.add("verify", 1, copy.payload.length);
  }
  if (!(await originals.next()).done) throw adminError("admin/migration-mismatch", `record ${records + 1} is missing`);
  const groups = await copyGroups(from, to, { lanes, sequenceOf: (sequence) => sequences.get(sequence) });
  return { records, ...found, ...groups, lanes: await finishLanes(target, laneCopies) };
}

/** The application's records. With `copies`, it checks the provider's list of lanes against them. */
async function* recordsOf(remuda: Remuda, copies?: LaneCopy[], found = { hasGap: false }): Records {
  const listed = new Map(copies?.map((copy) => [copy.from, copy]));
  for await (const item of readToEnd(remuda)) {
    found.hasGap ||= item.kind === "gap";
    if (item.kind !== "standard-record") continue;
    if (!item.payload)
      throw adminError("admin/migration-mismatch", `record ${item.sequence} cannot be decrypted; pass \`copy\``);
    if (copies && item.record === "lane-created") requireListedAsCreated(copies, [item.payload]);
    if (item.record !== "application") continue;
    if (copies && !listed.has(item.lane))
      throw adminError("admin/copy-incomplete", `lane ${item.lane} has records, but is not listed`);
    requireChecked(remuda, item);
    yield item as Readable;
  }
}

/** Pairs each record of the target with the next original, which it must equal. */
async function* pairs(
  originals: Records,
  target: Remuda,
  lanes: Record<string, string>,
): AsyncGenerator<[original: Readable, copy: Readable]> {
  let count = 0;
  for await (const copy of recordsOf(target)) {
    const { value: original } = await originals.next();
    count += 1;
    if (!original || lanes[original.lane] !== copy.lane || !isEqual(original.payload, copy.payload))
      throw adminError("admin/migration-mismatch", `record ${count}`);
    yield [original, copy];
  }
}

async function appendAll(
  originals: Records,
  target: Remuda,
  lanes: Record<string, string>,
  ids: Set<string>,
  progress: Progress,
): Promise<void> {
  let window = { lane: "", bytes: 0, durable: [] as Promise<unknown>[] };
  const settle = async (lane: string): Promise<void> => {
    await Promise.all(window.durable);
    progress.add("copy", window.durable.length, window.bytes);
    window = { lane, bytes: 0, durable: [] };
  };
  for await (const { lane, payload, messageId, expiresAtMs, ...signed } of originals) {
    // The outbox keeps order only within a lane.
    if (lane !== window.lane || window.durable.length >= WINDOW.records || window.bytes >= WINDOW.bytes)
      await settle(lane);
    const ticket = await target.append({
      lane: lanes[lane] as string,
      payload,
      expiresAtMs,
      ...signatureOf(signed),
      // Two authors may have used one id, which one author cannot.
      messageId: ids.has(messageId) ? randomHex(32) : messageId,
    });
    ids.add(messageId);
    window.durable.push(ticket.durable);
    window.bytes += payload.length;
  }
  await settle("");
}

/** The sequences of the copies. It stores only where their distance from the originals changes, which lane events cause. */
class SequenceMap {
  readonly #runs: { first: number; last: number; shift: number }[] = [];

  add(original: number, copy: number): void {
    const run = this.#runs.at(-1);
    if (run?.last === original - 1 && run.shift === copy - original) run.last = original;
    else this.#runs.push({ first: original, last: original, shift: copy - original });
  }

  /** The copy of a record, or else of the next one. Past the end, the sequence after the last copy. */
  get(sequence: number): number {
    const run = this.#runs.find(({ last }) => sequence <= last);
    if (run) return Math.max(sequence, run.first) + run.shift;
    const { last = 0, shift = 0 } = this.#runs.at(-1) ?? {};
    return last + shift + 1;
  }
}
