/** What a document exchanges with the client's own database: the outbox, and a stored subscription to its lane. */

import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { placeKey } from "../common/place.js";
import { decode, type Entry, encode, Joiner, PART_BYTES, UPDATE } from "../documents/message.js";
import { type Edits, isRelayed } from "./edits.js";
import type { Replica } from "./replica.js";
import { Alarm, serialized } from "./scheduling.js";
import { isUpdate, merge } from "./updates.js";

const COPY_MS = 250;
/** Documents that open together read the outbox once. */
const readings = new WeakMap<Remuda, Promise<OutboxEntry[]>>();

export interface OutboxOwner {
  readonly hub: { readonly remuda: Pick<Remuda, "append" | "dismiss" | "ended">; readonly isOpen: boolean } | null;
  readonly signal: AbortSignal;
  readonly lane: string;
  readonly edits: Edits;
  readonly replica: Replica;
  readonly isAttached: boolean;
  readonly hasAuthors: boolean;
  adopt(update: Uint8Array): void;
  addVerified(entries: Entry[]): void;
  report(thrown: unknown): void;
}

/**
 * Imports the items of a subscription to the document's lane alone. Version 0.1 stored documents that way, and an
 * application that hydrates by hand still does. Returns false if some items wait for their key.
 */
export async function importItems(remuda: Remuda, document: OutboxOwner, hasBase: boolean): Promise<boolean> {
  const { replica, lane } = document;
  if (replica.end || replica.imported !== null) return true;
  const subscription = remuda.subscribe({ lanes: [lane], verification: "scoped-proofs" });
  const boundary = await subscription.boundary();
  if (!boundary) return true;
  const entries: Entry[] = [];
  let [after, isWhole, hasKeys] = [0n, true, true];
  while (after < boundary.lastItem) {
    const items = await subscription.read(after, 1 << 20);
    isWhole &&= items[0]?.item === after + 1n;
    after = items.at(-1)?.item ?? boundary.lastItem;
    for (const item of items) {
      if (item.kind === "snapshot") isWhole = hasBase;
      if (item.kind === "gap" && item.after) isWhole = false;
      if (item.kind !== "record") continue;
      if (item.payload) entries.push([item.payload, Date.now()]);
      else isWhole = false;
      hasKeys &&= item.sealed !== "encryption/no-key";
    }
  }
  isWhole &&= hasBase || entries.length > 0;
  if (hasKeys) replica.imported = isWhole ? placeKey(boundary.brokerEpoch, boundary.sequence ?? 0) : "";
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
  #entries: bigint[] = [];
  #copiedNumber = 0;

  constructor(private readonly document: OutboxOwner) {
    this.#alarm = new Alarm(document.signal, this.write);
  }

  /** Takes over the updates that an earlier page left in the outbox. Returns false if some wait for their key. */
  adopt(outbox: OutboxEntry[]): boolean {
    const entries = outbox.filter(({ lane }) => lane === this.document.lane);
    const joiner = new Joiner();
    for (const part of this.document.replica.joiner.unfinished()) joiner.take(...part);
    const partsOf = ({ entry, payload }: OutboxEntry): unknown => (payload && decode(payload)?.numbers[0]) ?? entry;
    for (const entry of entries) {
      const update = entry.payload && joiner.take(entry.payload);
      if (!update || !isUpdate(update)) continue;
      this.document.adopt(update);
      for (const part of entries) if (partsOf(part) === partsOf(entry)) this.#entries.push(part.entry);
    }
    return entries.every(({ sealed }) => sealed !== "encryption/no-key");
  }

  /** Called after each change of the document. */
  schedule(): void {
    const { edits, hub, isAttached } = this.document;
    const isOutdated =
      edits.own.length > 0 ? !hub?.isOpen && edits.count > this.#copiedNumber : this.#entries.length > 0;
    if (isAttached && isOutdated) this.#alarm.within(COPY_MS);
  }

  readonly write = serialized(async () => {
    const { edits, hub, lane, hasAuthors } = this.document;
    const updates = edits.own.filter((edit) => !(hasAuthors && isRelayed(edit))).map(({ row }) => row.bytes);
    this.#copiedNumber = edits.count;
    if (!hub || updates.reduce((sum, { length }) => sum + length, 0) > PART_BYTES) return;
    const replaced = this.#entries.splice(0);
    try {
      if (updates.length > 0) {
        const ticket = await hub.remuda.append({ lane, payload: encode(UPDATE, [], merge(updates)), ordered: false });
        this.#entries.push(ticket.entry);
      }
      for (const entry of replaced) await hub.remuda.dismiss(entry);
    } catch (thrown) {
      // The edits are stored, so a copy that is impossible now loses nothing.
      if (!hub.remuda.ended && !hasCode(RemudaError.from(thrown), ["store/outbox-full", "encryption/no-key"]))
        this.document.report(thrown);
    }
  });
}

/** The entries that are not durable yet. */
export function outboxOf(remuda: Remuda): Promise<OutboxEntry[]> {
  const reading = readings.get(remuda) ?? readOutbox(remuda).finally(() => readings.delete(remuda));
  readings.set(remuda, reading);
  return reading;
}

async function readOutbox(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) if (entry.state !== "durable") entries.push(entry);
  return entries;
}
