/** Applies the provider's list of a stream's orders, for the data that a device does not read at the moment. */
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { post } from "../cbqs/store/page-request.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import { type Limited, limited, REPORTED_ATTEMPT } from "../common/scheduling.js";
import { eraseLateChanges } from "./erase.js";
import { forget } from "./forget-lanes.js";
import { forgetOriginals } from "./forget-originals.js";

/** The most orders in a page (`spec/ERASURE.md`). */
const PAGE_ORDERS = 1_024;
const MAX_PAGE_BYTES = 2 << 20;
const RETRIES = { firstMs: 500, longestMs: 300_000 };

/** Everything that the first `listed` orders name is deleted. */
interface Cursor {
  version: 1;
  /** The id of the last of them. */
  last: string;
  listed: number;
  /** The owner's number of orders when the list last had them all. */
  announced: number;
}

/** `isApplied` says whether everything that the orders since the last call name is deleted. */
type StoreCursor = (cursor: Cursor, isApplied: boolean) => Promise<void>;

const START: Cursor = { version: 1, last: "0".repeat(64), listed: 0, announced: 0 };

const turns = new WeakMap<Remuda, Limited>();

/**
 * Tries until it succeeds or the client ends. With `isClaimed` it asks even if the owner has announced no new order.
 * `count` is the owner's number of orders, from an answer that is later than the client's facts.
 */
export function fetchOrders(remuda: Remuda, isClaimed: boolean, count = 0): Promise<void> {
  const inTurn = turns.get(remuda) ?? limited(1);
  turns.set(remuda, inTurn);
  return inTurn(() => untilApplied(remuda, isClaimed, count)).catch(
    (thrown) => void (remuda.ended || remuda.report(thrown)),
  );
}

async function untilApplied(remuda: Remuda, isClaimed: boolean, count: number): Promise<void> {
  const backoff = new Backoff(RETRIES, remuda);
  for (let failures = 0; !remuda.ended; await backoff.wait()) {
    try {
      return await applyNew(remuda, isClaimed, count);
    } catch (thrown) {
      const isOutage = remuda.status.connection !== "open";
      const isTransient = RemudaError.from(thrown).remedy === "retry";
      if (!isOutage && ++failures === (isTransient ? REPORTED_ATTEMPT : 1)) remuda.report(thrown);
    }
  }
}

async function applyNew(remuda: Remuda, isClaimed: boolean, count: number): Promise<void> {
  const table = remuda.session.table("erasures");
  const announced = Math.max(remuda.session.facts?.erasures ?? 0, count);
  const stored = (await table.get<Cursor>("cursor")) ?? START;
  if (stored.announced === announced && !isClaimed) return;
  let isComplete = true;
  const store: StoreCursor = async (cursor, isApplied) => {
    if (remuda.ended) throw remuda.ended;
    // The order of a document that stays for its unsent edits must be read again.
    isComplete &&= isApplied;
    if (isComplete) await table.put("cursor", cursor);
  };
  // A restored provider gets its orders again, perhaps fewer and in another sequence. New ones may then lie before the cursor.
  let cursor = await applyAfter(remuda, announced < stored.announced && !isClaimed ? START : stored, store);
  if (cursor.listed < announced) cursor = await applyAfter(remuda, START, store);
  if (cursor.listed < announced) {
    const details = `it lists ${cursor.listed} of the owner's ${announced} erasure orders`;
    throw RemudaError.client("client/snapshot-store", details);
  }
  await store({ ...cursor, announced }, true);
}

async function applyAfter(remuda: Remuda, from: Cursor, store: StoreCursor): Promise<Cursor> {
  const port: Port<"applyOrders"> = remuda.port;
  const passed = new Set<string>();
  for (let cursor = from; ; ) {
    const { status, bytes, cause } = await post(remuda, "erasures", hexToBytes(cursor.last), {
      maxBytes: MAX_PAGE_BYTES,
    });
    if (status !== 200) throw RemudaError.client("client/snapshot-store", `the erasure orders: ${cause}`);
    const orders = await port.call("applyOrders", [bytes, remuda.session.authority as string]);
    const isApplied = await forget(remuda, orders);
    await forgetOriginals(remuda, orders);
    // This waits for the outbox, and may itself bring new orders.
    eraseLateChanges(remuda, orders).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
    passed.add(cursor.last);
    cursor = { ...cursor, last: orders.at(-1)?.id ?? cursor.last, listed: cursor.listed + orders.length };
    if (orders.length < PAGE_ORDERS) {
      if (!isApplied) await store(cursor, false);
      return cursor;
    }
    if (passed.has(cursor.last)) throw RemudaError.client("client/snapshot-store", "its list of orders repeats itself");
    await store(cursor, isApplied);
  }
}
