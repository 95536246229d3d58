/** Notices that the owner has erased something. The code that deletes it loads only then. */
import type { ForgetTenant } from "../access/start.js";
import type { VerifiedOrder } from "../cbqs/erasure-types.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { FollowedEvent } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";

function load(): Promise<typeof import("./forget.js")> {
  return import("./forget.js").catch((thrown: unknown) => {
    throw RemudaError.client("client/no-worker", String(thrown), thrown);
  });
}

/** A client that starts without stored data needs only the orders that come later. */
export function followErasures(remuda: Remuda, hasStoredData: boolean, keepsUnsentEdits = false): Remuda {
  const { session } = remuda;
  session.extend({ keepsUnsentEdits });
  const report = (thrown: unknown): unknown => remuda.ended || remuda.report(thrown);
  const fetchOrders = (isClaimed: boolean): unknown =>
    session.authority && load().then((module) => module.fetchOrders(remuda, isClaimed), report);
  const take = (orders: VerifiedOrder[]): unknown =>
    orders.length > 0 &&
    load()
      .then((module) => module.takeOrders(remuda, orders))
      .catch(report);
  let known = hasStoredData ? undefined : session.facts?.erasures;
  const compare = (): void => {
    if (session.facts?.erasures === known || remuda.status.connection !== "open") return;
    known = session.facts?.erasures;
    fetchOrders(false);
  };
  for (const type of ["status", "grant", "facts"]) remuda.addEventListener(type, compare);
  remuda.addEventListener("orders-claimed", () => fetchOrders(true));
  remuda.addEventListener("orders", (event) => take((event as CustomEvent).detail));
  remuda.addEventListener("followed", (event) => {
    const { erasedLanes } = (event as CustomEvent<FollowedEvent>).detail;
    take(erasedLanes.map((lane) => ({ lane, isWholeLane: true, files: [] })));
  });
  compare();
  return remuda;
}

export const forgetTenant: ForgetTenant = (opener, cache, error, halted) =>
  load()
    .then((module) => module.forgetTenant(opener, cache, error, halted))
    .catch((thrown: unknown) => {
      const details = `its data is still stored, and the next start tries again: ${RemudaError.from(thrown).message}`;
      return RemudaError.client("client/stream-deleted", details, error.cause);
    });
