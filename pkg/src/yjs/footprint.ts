/** The Yjs ids that some updates insert and delete. A replica keeps them for each signer, to find that signer's part again. */
import * as Y from "yjs";
import type { RecordSigner } from "../cbqs/author-types.js";
import type { Footprint, Signers } from "../documents/row-store.js";
import { contains, merge } from "./updates.js";

/** The clocks `from` to `to`, exclusive, of a Yjs client. */
export type Range = [client: number, from: number, to: number];

type DeleteSet = Y.Transaction["deleteSet"];

/** The ranges as the deletions of an update, which Yjs can merge. */
export function encodeRanges(ranges: Range[]): Uint8Array {
  const encoder = new Y.UpdateEncoderV1();
  encoder.writeLen(0);
  encoder.writeLen(ranges.length);
  for (const [client, from, to] of ranges) for (const number of [client, 1, from, to - from]) encoder.writeLen(number);
  // Merging with the empty update sorts and joins the ranges.
  return merge([encoder.toUint8Array(), Uint8Array.of(0, 0)]);
}

/** The deletions of an update. */
export function decodeRanges(update: Uint8Array): Range[] {
  return rangesOf(Y.decodeUpdate(update).ds);
}

/** `skipped` says how many ranges of each client to leave out. */
export function rangesOf({ clients }: DeleteSet, skipped?: Map<number, number>): Range[] {
  return [...clients].flatMap(([client, items]) =>
    items.slice(skipped?.get(client)).map(({ clock, len }): Range => [client, clock, clock + len]),
  );
}

export function footprintOf(update: Uint8Array): Footprint {
  const { structs, ds } = Y.decodeUpdate(update);
  const inserted = structs
    .filter((struct) => !(struct instanceof Y.Skip))
    .map(({ id, length }): Range => [id.client, id.clock, id.clock + length]);
  return { inserted: encodeRanges(inserted), deleted: encodeRanges(rangesOf(ds)) };
}

export function mergeFootprints(footprints: Footprint[]): Footprint {
  return {
    inserted: merge(footprints.map(({ inserted }) => inserted)),
    deleted: merge(footprints.map(({ deleted }) => deleted)),
  };
}

/** Undefined without any signer, as on a stream without authors. */
export function mergeSigners(all: (Signers | undefined)[]): Signers | undefined {
  const lists = new Map<string, Signers[string][]>();
  for (const [signer, footprint] of all.flatMap((signers) => Object.entries(signers ?? {}))) {
    if (!lists.has(signer)) lists.set(signer, []);
    lists.get(signer)?.push(footprint);
  }
  if (lists.size === 0) return undefined;
  const merged: Signers = {};
  for (const [signer, list] of lists) {
    const receivedAtMs = list.reduce((latest, it) => Math.max(latest, it.receivedAtMs), 0);
    merged[signer] = { ...mergeFootprints(list), receivedAtMs };
  }
  return merged;
}

/** Whether `doc` has every insertion and deletion of a footprint. */
export function hasFootprint(doc: Y.Doc, { inserted, deleted }: Footprint): boolean {
  return (
    decodeRanges(inserted).every(([client, , to]) => to <= Y.getState(doc.store, client)) && contains(doc, deleted)
  );
}

/** Collects what each signer's updates change in one transaction of a document. */
export class SignerLog {
  readonly #ranges = new Map<string, { inserted: Range[][]; deleted: Range[][]; receivedAtMs: number }>();

  constructor(private readonly doc: Y.Doc) {}

  get signers(): Signers | undefined {
    return mergeSigners(
      [...this.#ranges].map(([signer, { inserted, deleted, receivedAtMs }]) => ({
        [signer]: { inserted: encodeRanges(inserted.flat()), deleted: encodeRanges(deleted.flat()), receivedAtMs },
      })),
    );
  }

  /** Applies an update. Yjs also deletes content that the update does not list, such as a key's earlier value. */
  apply({ id, receivedAtMs }: RecordSigner, update: Uint8Array, inserted: Range[]): void {
    const { deleteSet } = this.doc._transaction as Y.Transaction;
    const earlier = new Map([...deleteSet.clients].map(([client, { length }]) => [client, length]));
    const ranges = this.#ranges.get(id) ?? { inserted: [], deleted: [], receivedAtMs };
    this.#ranges.set(id, { ...ranges, receivedAtMs });
    ranges.inserted.push(inserted);
    try {
      Y.applyUpdate(this.doc, update);
    } finally {
      ranges.deleted.push(rangesOf(deleteSet, earlier));
      if (this.doc.store.pendingDs) ranges.deleted.push(decodeRanges(update));
    }
  }
}
