/** Signs erasure orders, and has the provider carry them out. `spec/ERASURE.md` has the rules. */
import { hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";
import { chunks, mapParallel } from "../base/each.js";
import { adminError } from "../base/error.js";
import { type LocatedFile, type LocatedRecord, locate, postOrders } from "../provider/operator.js";
import type { Owner } from "./owner.js";

/** The most records or files in one order, and in one request to locate them. */
const MAX_TARGETS = 32;
const PARALLEL_LOOKUPS = 4;
/** This many orders fit into one request. */
const ORDERS_PER_REQUEST = 128;

export type Order = { lane: string; atMs: number } & (
  | { records: NamedRecord[] }
  | { through: PlaceKey }
  | { files: string[] }
);

interface NamedRecord {
  place: PlaceKey;
  digest: string;
}

/**
 * A record by the provider's word. An order names both its place and its digest, so a false answer gives an order that erases nothing.
 */
export interface FoundRecord extends NamedRecord, Pick<LocatedRecord, "isDocument"> {
  lane: string;
  messageId: string;
  /** False for a lane event or an order. */
  isMessage: boolean;
  erasedAtMs: bigint | null;
  /** The certificate that its signature names. */
  certificateId: string | undefined;
  /** Without the signature. Null if it is erased, or does not decrypt. */
  content: Uint8Array | null;
}

/** The record at each place, or null where the provider has none. */
export async function findRecords(owner: Owner, places: readonly PlaceKey[]): Promise<(FoundRecord | null)[]> {
  if (places.length === 0) return [];
  const { stream } = await owner.read();
  const pages = await mapParallel(chunks(places, MAX_TARGETS), PARALLEL_LOOKUPS, async (asked) => {
    const found: (FoundRecord | null)[] = [];
    const { records } = await locate(owner, { places: asked });
    for (const [index, place] of asked.entries()) {
      const located = records[index];
      const fields = located && (await owner.describeRecord(stream, hexToBytes(located.record)));
      found.push(located ? { ...(fields as FoundRecord), place, isDocument: located.isDocument } : null);
    }
    return found;
  });
  return pages.flat();
}

/** The lane and the uploader of each file, or null where the provider has none. */
export async function findFiles(owner: Owner, hashes: readonly string[]): Promise<(LocatedFile | null)[]> {
  const pages = await mapParallel(chunks(hashes, MAX_TARGETS), PARALLEL_LOOKUPS, async (asked) => {
    const { files } = await locate(owner, { files: asked });
    return asked.map((_, index) => files[index] ?? null);
  });
  return pages.flat();
}

export function recordOrders(records: readonly (NamedRecord & { lane: string; atMs: number })[]): Order[] {
  return byOrder(records).map(({ lane, atMs, entries }) => ({
    lane,
    atMs,
    records: entries.map(({ place, digest }) => ({ place, digest })),
  }));
}

export function fileOrders(files: readonly { hash: string; lane: string; atMs: number }[]): Order[] {
  return byOrder(files).map(({ lane, atMs, entries }) => ({ lane, atMs, files: entries.map(({ hash }) => hash) }));
}

/** Groups the entries that can share an order. */
function byOrder<T extends { lane: string; atMs: number }>(
  all: readonly T[],
): { lane: string; atMs: number; entries: T[] }[] {
  const groups = new Map<string, T[]>();
  for (const entry of all) {
    const key = `${entry.lane} ${entry.atMs}`;
    const group = groups.get(key) ?? [];
    group.push(entry);
    groups.set(key, group);
  }
  const parts = [...groups.values()].flatMap((group) => chunks(group, MAX_TARGETS));
  return parts.map((entries) => ({ lane: (entries[0] as T).lane, atMs: (entries[0] as T).atMs, entries }));
}

/** Resolves once no read gives the erased data. Without orders, it only asks for the result. */
export async function carryOut(owner: Owner, orders: readonly Order[]): ReturnType<typeof postOrders> {
  const [first = [], ...rest] = chunks(await owner.signOrders(orders), ORDERS_PER_REQUEST);
  let result = await postOrders(owner, first);
  for (const signed of rest) result = await postOrders(owner, signed);
  return result;
}

/** Erases the records at places that the owner has read itself. */
export async function eraseAt(owner: Owner, records: readonly { place: PlaceKey; atMs: number }[]): Promise<void> {
  const found = await findRecords(
    owner,
    records.map(({ place }) => place),
  );
  const dated = records.map(({ place, atMs }, index) => {
    const record = found[index];
    if (!record) throw adminError("admin/copy-incomplete", `it cannot find the record at ${place}`);
    return { ...record, atMs };
  });
  await carryOut(owner, recordOrders(dated));
}
