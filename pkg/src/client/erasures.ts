/** Notices that the owner has erased something. The code that deletes it loads after the client has opened. */
import type { ForgetTenant } from "../access/start/start.js";
import type { VerifiedOrder } from "../cbqs/erasure-types.js";
import type { OrderReading } from "../cbqs/membership-types.js";
import { untilDoneOrOffline } from "../cbqs/page/before-close.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { FollowedEvent } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { notLoaded } from "../common/late-module.js";
import { erasureRequestsOf } from "../keys/user-store.js";

type Forget = typeof import("./forget.js");

function load(): Promise<Forget> {
  return import("./forget.js").catch(notLoaded);
}

/** A client that starts without stored data needs only the orders that come later. */
export function followErasures(remuda: Remuda, hasStoredData: boolean, keepsUnsentEdits = false): Remuda {
  const { session } = remuda;
  // A deploy may remove the script before it is needed. The work that then lacks it reports the cause.
  if (globalThis.document) void Promise.allSettled([load()]);
  const run = (work: (module: Forget) => Promise<void>): Promise<unknown> => {
    const running = load()
      .then(work)
      .catch((thrown: unknown) => remuda.ended || remuda.report(thrown))
      .finally(() => remuda.beforeClose.delete(finish));
    const finish = (): Promise<void> => untilDoneOrOffline(remuda, running);
    if (hasStoredData) remuda.beforeClose.add(finish);
    return running;
  };
  const fetchOrders = async (occasion: OrderReading["occasion"], count?: number): Promise<unknown> =>
    session.authority && run((module) => module.fetchOrders(remuda, occasion, count));
  session.extend({ keepsUnsentEdits, applyOrders: (count) => fetchOrders("Erasure", count), loadEraser: load });
  const resume = (names: string[]): void => {
    // A request's name ends with its message's id.
    for (const name of names) session.erasing.add(name.slice(-64));
    if (names.length > 0) void run((module) => module.resumeErasures(remuda));
  };
  if (hasStoredData && session.askOwner)
    erasureRequestsOf(session.store)
      .names()
      .then(resume, (thrown: unknown) => remuda.ended || remuda.report(thrown));
  const take = (orders: VerifiedOrder[]): unknown =>
    orders.length > 0 && run((module) => module.takeOrders(remuda, orders));
  let known = hasStoredData ? undefined : session.facts?.erasures;
  // A job may close before its session has opened.
  const fetchBeforeClose = (): Promise<void> => untilDoneOrOffline(remuda, fetchOrders("Answer"));
  const compare = (): void => {
    if (session.facts?.erasures === known) return;
    if (remuda.status.connection !== "open") {
      if (hasStoredData && session.renewsGrant && !session.hold?.isActive) remuda.beforeClose.add(fetchBeforeClose);
      return;
    }
    remuda.beforeClose.delete(fetchBeforeClose);
    known = session.facts?.erasures;
    void fetchOrders("Answer");
  };
  for (const type of ["status", "grant", "facts"]) remuda.addEventListener(type, compare);
  remuda.addEventListener("orders-claimed", () => fetchOrders("Claim"));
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
