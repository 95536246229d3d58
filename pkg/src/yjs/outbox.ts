/** What a document exchanges with the client's own database: the outbox, and a stored subscription to its lane. */

import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { placeKey } from "../common/place.js";
import { Alarm, serialized } from "../common/scheduling.js";
import { IdSet } from "../documents/id-set.js";
import { decode, type Entry, encode, Joiner, PART_BYTES, UPDATE } from "../documents/message.js";
import { withBases } from "./bases.js";
import type { Document } from "./document.js";
import { type Edit, isRelayed } from "./edits.js";
import { isAttached } from "./state.js";
import type { Stream } from "./stream.js";
import { isUpdate, merge } from "./updates.js";

const COPY_MS = 250;
/** Documents that open together read the outbox once. */
const readings = new WeakMap<Remuda, Promise<OutboxEntry[]>>();

/**
 * Imports the items of a subscription to the document's lane alone. Version 0.1 stored documents that way, and an
 * application that hydrates by hand still does. Returns false if some items wait for their key.
 */
async function importItems(remuda: Remuda, document: Document, lane: string, hasBase: boolean): Promise<boolean> {
  const { replica } = document;
  if (replica.end || replica.imported !== null) return true;
  const subscription = remuda.subscribe({ lanes: [lane], verification: "scoped-proofs" });
  const boundary = await subscription.boundary();
  if (!boundary) return true;
  const entries: Entry[] = [];
  const found: ("record" | "missing" | "snapshot")[] = [];
  let [after, hasKeys] = [0n, true];
  while (after < boundary.lastItem) {
    const items = await subscription.read(after, 1 << 20);
    if (items[0]?.item !== after + 1n) found.push("missing");
    after = items.at(-1)?.item ?? boundary.lastItem;
    for (const item of items) {
      if (item.kind === "snapshot") found.push("snapshot");
      if (item.kind === "gap" && item.after) found.push("missing");
      if (item.kind !== "record") continue;
      if (item.payload) entries.push([item.payload, Date.now()]);
      found.push(item.payload ? "record" : "missing");
      hasKeys &&= item.sealed !== "encryption/no-key";
    }
  }
  const port: Port<"judgeImport"> = remuda.port;
  const isWhole = await port.call("judgeImport", [{ items: found, hasBase }]);
  if (hasKeys) replica.note({ imported: isWhole ? placeKey(boundary.brokerEpoch, boundary.sequence ?? 0) : "" });
  document.addVerified(entries);
  return hasKeys;
}

/**
 * Keeps a copy of small offline edits in the outbox. The client then sends them from any page that connects, even one
 * without documents. The document's own rows stay the original.
 */
export class OutboxCopy {
  readonly #alarm: Alarm;
  /** The entries whose updates are among the document's edits. */
  readonly #entries: bigint[] = [];
  #copiedNumber = 0;
  /** Whether `import` has left something that lacks its key. */
  awaitsKey = false;

  constructor(
    private readonly document: Document,
    private readonly stream: Stream,
    private readonly lane: string,
  ) {
    this.#alarm = new Alarm(document.signal, this.write);
  }

  /** Takes over the updates that an earlier page left in the outbox or in a subscription. */
  async import(): Promise<void> {
    const { remuda } = this.stream;
    const items = importItems(remuda, this.document, this.lane, Boolean(await this.document.options.base));
    const reading = readings.get(remuda) ?? readOutbox(remuda).finally(() => readings.delete(remuda));
    readings.set(remuda, reading);
    const [hasItems, outbox] = await Promise.all([items, reading]);
    const entries = outbox.filter(({ lane }) => lane === this.lane);
    const joiner = new Joiner();
    for (const part of this.document.replica.joiner.unfinished()) joiner.take(...part);
    const partsOf = ({ entry, payload }: OutboxEntry): unknown => (payload && decode(payload)?.numbers[0]) ?? entry;
    const stored = new IdSet(entries.length > 0 ? this.document.edits.own.map(({ row }) => row.bytes) : []);
    for (const entry of entries) {
      const update = entry.payload && joiner.take(entry.payload);
      if (!update || !isUpdate(update)) continue;
      // An unconfirmed page would hold the copy of stored edits as a new change.
      if (!stored.covers(update)) this.document.adopt(update);
      for (const part of entries) if (partsOf(part) === partsOf(entry)) this.#entries.push(part.entry);
    }
    this.awaitsKey = !hasItems || entries.some(({ sealed }) => sealed === "encryption/no-key");
  }

  /** Called after each change of the document. */
  schedule(): void {
    const { edits, state, isErased } = this.document;
    const needsCopy = edits.own.length > 0 && !isErased;
    const isOutdated = needsCopy ? !this.stream.isOpen && edits.count > this.#copiedNumber : this.#entries.length > 0;
    if (isAttached(state) && isOutdated) this.#alarm.within(COPY_MS);
  }

  readonly write = serialized(async () => {
    const { edits, isErased } = this.document;
    const { remuda, archive } = this.stream;
    const own = isErased ? [] : edits.own.filter((edit) => !(archive.hasAuthors && isRelayed(edit)));
    this.#copiedNumber = edits.count;
    // Large edits are not decoded again for each keystroke.
    const copied = fitsOneRecord(own) ? withBases(own, edits.all) : own;
    if (!fitsOneRecord(copied)) return;
    const updates = copied.map(({ row }) => row.bytes);
    const replaced = this.#entries.splice(0);
    try {
      if (updates.length > 0) {
        const payload = encode(UPDATE, [], merge(updates));
        this.#entries.push((await remuda.appendCopy({ lane: this.lane, payload, ordered: false })).entry);
      }
      for (const entry of replaced) await remuda.tryDismiss(entry);
    } catch (thrown) {
      // The edits are stored, so a copy that is impossible now loses nothing.
      if (!remuda.ended && !hasCode(RemudaError.from(thrown), ["store/outbox-full", "encryption/no-key"]))
        this.document.report(thrown);
    }
  });
}

function fitsOneRecord(edits: Edit[]): boolean {
  return edits.reduce((sum, { row }) => sum + row.bytes.length, 0) <= PART_BYTES;
}

/** The entries that are not durable yet. */
async function readOutbox(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) if (entry.state !== "durable") entries.push(entry);
  return entries;
}
