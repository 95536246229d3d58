/** Signs erasure orders, and has the provider carry them out. `spec/ERASURE.md` has the rules. */
import { hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";
import { chunks, groupBy, mapParallel } from "../base/each.js";
import { adminError } from "../base/error.js";
import { type LocatedFile, type LocatedRecord, locate, postOrders } from "../provider/operator.js";
import type { ErasedMessage } from "../state/erasures.js";
import type { Owner } from "./owner.js";

/** The most records or files in one order, and in one request to locate them. */
const MAX_TARGETS = 32;
const PARALLEL_LOOKUPS = 4;
/** This many orders fit into one request. */
const ORDERS_PER_REQUEST = 128;

/** The fields that the entries of one order share. */
interface Terms {
  lane: string;
  atMs: number;
  askedBy?: string | undefined;
}

export type Order = Terms & ({ records: NamedRecord[] } | { through: PlaceKey } | { files: string[] });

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

export function recordOrders(records: readonly (NamedRecord & Terms)[]): Order[] {
  return byOrder(records).map(({ entries, ...terms }) => ({
    ...terms,
    records: entries.map(({ place, digest }) => ({ place, digest })),
  }));
}

export function fileOrders(files: readonly ({ hash: string } & Terms)[]): Order[] {
  return byOrder(files).map(({ entries, ...terms }) => ({ ...terms, files: entries.map(({ hash }) => hash) }));
}

/** Groups the entries that can share an order. */
function byOrder<T extends Terms>(all: readonly T[]): (Terms & { entries: T[] })[] {
  const groups = groupBy(all, ({ lane, atMs, askedBy }) => JSON.stringify([lane, atMs, askedBy]));
  const parts = [...groups.values()].flatMap((group) => chunks(group, MAX_TARGETS));
  return parts.map((entries) => {
    const { lane, atMs, askedBy } = entries[0] as T;
    return { lane, atMs, askedBy, entries };
  });
}

/** An order names its asker by a certificate of this stream. */
async function withAskers(owner: Owner, orders: readonly Order[]): Promise<object[]> {
  const ids = new Map<string | undefined, string>();
  for (const user of new Set(orders.flatMap(({ askedBy }) => askedBy ?? [])))
    ids.set(user, await (await owner.certificates()).askerId(user));
  return orders.map((order) => ({ ...order, asker: ids.get(order.askedBy) }));
}

/** Resolves once no read gives the erased data. Without orders, it only asks for the result. */
export async function carryOut(owner: Owner, orders: readonly Order[]): ReturnType<typeof postOrders> {
  const [first = [], ...rest] = chunks(await owner.signOrders(await withAskers(owner, orders)), ORDERS_PER_REQUEST);
  let result = await postOrders(owner, first);
  for (const signed of rest) result = await postOrders(owner, signed);
  return result;
}

/** Erases the records at places that the owner has read itself. They are copies of the `originals`, and keep their askers. */
export async function eraseAt(
  owner: Owner,
  records: readonly { place: PlaceKey; atMs: number }[],
  originals: readonly ErasedMessage[],
): Promise<void> {
  const byDate = groupBy(originals, ({ atMs }) => atMs);
  const byId = new Map(originals.map((original) => [`${original.atMs} ${original.messageId}`, original]));
  const found = await findRecords(
    owner,
    records.map(({ place }) => place),
  );
  const dated = records.map(({ place, atMs }, index) => {
    const record = found[index];
    if (!record) throw adminError("admin/copy-incomplete", `it cannot find the record at ${place}`);
    // A copy can have a substitute id.
    const original = byId.get(`${atMs} ${record.messageId}`) ?? byDate.get(atMs)?.[0];
    return { ...record, atMs, askedBy: original?.askedBy };
  });
  await carryOut(owner, recordOrders(dated));
}
