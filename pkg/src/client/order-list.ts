/** Fetches and applies the provider's list of erasure orders, as `remuda::membership::order_list` says. */
import type { OrderCursor, OrderPage, OrderReading } from "../cbqs/membership-types.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { post } from "../cbqs/page/store/page-request.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { hexToBytes } from "../common/hex.js";
import { type Limited, limited, REPORTED_ATTEMPT } from "../common/scheduling.js";
import { eraseLateChanges } from "./erase.js";
import { forget } from "./forget-lanes.js";
import { forgetOriginals } from "./forget-originals.js";

const MAX_PAGE_BYTES = 2 << 20;
const RETRIES = { firstMs: 500, longestMs: 300_000 };

type Occasion = OrderReading["occasion"];

const turns = new WeakMap<Remuda, Limited>();

/**
 * Tries until it succeeds or the client ends.
 * `count` is the owner's number of orders, from an answer that is later than the client's facts.
 */
export function fetchOrders(remuda: Remuda, occasion: Occasion, count = 0): Promise<void> {
  const inTurn = turns.get(remuda) ?? limited(1);
  turns.set(remuda, inTurn);
  return inTurn(() => untilApplied(remuda, occasion, count)).catch(
    (thrown) => void (remuda.ended || remuda.report(thrown)),
  );
}

async function untilApplied(remuda: Remuda, occasion: Occasion, count: number): Promise<void> {
  const backoff = new Backoff(RETRIES, remuda);
  for (let failures = 0; !remuda.ended; await backoff.wait()) {
    try {
      return await applyNew(remuda, occasion, count);
    } catch (thrown) {
      const isOutage = remuda.status.connection !== "open";
      const isTransient = RemudaError.from(thrown).remedy === "retry";
      if (!isOutage && ++failures === (isTransient ? REPORTED_ATTEMPT : 1)) remuda.report(thrown);
    }
  }
}

async function applyNew(remuda: Remuda, occasion: Occasion, count: number): Promise<void> {
  const port: Port<"nextOrders"> = remuda.port;
  const table = remuda.session.table("erasures");
  const announced = Math.max(remuda.session.facts?.erasures ?? 0, count);
  const reading = { stored: await table.get<OrderCursor>("cursor"), announced, occasion };
  const pages: OrderPage[] = [];
  for (;;) {
    const { cursor, after, failure } = await port.call("nextOrders", [reading, pages]);
    if (failure) throw RemudaError.client("client/snapshot-store", failure);
    if (remuda.ended) throw remuda.ended;
    if (cursor) await table.put("cursor", { version: 1, ...cursor });
    if (!after) return;
    pages.push(await applyPage(remuda, after));
  }
}

async function applyPage(remuda: Remuda, after: string): Promise<OrderPage> {
  const port: Port<"applyOrders"> = remuda.port;
  const { status, bytes, cause } = await post(remuda, "erasures", hexToBytes(after), { maxBytes: MAX_PAGE_BYTES });
  if (status !== 200) throw RemudaError.client("client/snapshot-store", `the erasure orders: ${cause}`);
  const orders = await port.call("applyOrders", [bytes, remuda.session.authority as string]);
  const isApplied = await forget(remuda, orders);
  await forgetOriginals(remuda, orders);
  // This waits for the outbox, and may itself bring new orders.
  eraseLateChanges(remuda, orders).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
  return { last: orders.at(-1)?.id, count: orders.length, isApplied };
}
