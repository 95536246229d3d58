/** Lets a running client settle the changes that other pages hold after its own start. */

import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { Alarm, serialized } from "../../common/scheduling.js";
import type { UserStore } from "../../keys/user-store.js";
import { retryAfterMs } from "../endpoint.js";
import { type ListedPage, pageLock } from "./held-pages.js";
import type { Renewal } from "./renewal.js";
import type { Settler } from "./settler.js";

const RETRIES = { firstMs: 1_000, longestMs: 15_000 };

/** Any other message is the id of a stream. */
const OTHER_USER = "other user";

function openChannel(store: UserStore): BroadcastChannel {
  return new BroadcastChannel(`remuda/held/${store.id}`);
}

function announce(store: UserStore, message: string): void {
  const tabs = openChannel(store);
  tabs.postMessage(message);
  tabs.close();
}

/** Tells a user's tabs that the browser's cookies have signed in another user. */
export function announceOtherUser(store: UserStore): void {
  announce(store, OTHER_USER);
}

/** Tells the user's tabs that the held changes of a stream need a look. */
export function announceHeld(remuda: Remuda, streamId: string = remuda.session.streamId): void {
  announce(remuda.session.store, streamId);
}

/** An open page asks about its own changes. Only the tab with the focus asks about a closed page's. */
function mayAsk({ isOpen }: ListedPage): boolean {
  return !isOpen && Boolean(globalThis.document?.hasFocus?.());
}

export function watchHeld(settler: Settler, renewal: Renewal): void {
  const { remuda, cache, report } = settler.settling;
  const { store, streamId } = remuda.session;
  const end = new AbortController();
  const { signal } = end;
  const backoff = new Backoff(RETRIES);
  const watched = new Set<string>();
  /** Whether an append of this page waits behind held ones. */
  let isBlocked = false;
  let askAtMs = 0;

  const settle = async (): Promise<void> => {
    if (remuda.ended || remuda.session.hold?.isActive) return;
    if (await settler.isIdle()) return;
    await settler.apply();
    const pages = await settler.pages();
    for (const { page, isOpen } of pages) if (isOpen && !watched.has(page)) checkWhenClosed(page);
    if (remuda.status.connection === "waiting") return;
    const waiting = await settler.needingAnswer(pages, mayAsk);
    if (waiting.length === 0) return;
    if (performance.now() < askAtMs) return retry.within(askAtMs - performance.now());
    await settler.judge(await renewal.checkUser(), waiting, mayAsk);
    await settler.apply(true);
    isBlocked = false;
    backoff.reset();
  };
  const failed = (thrown: unknown): void => {
    const error = RemudaError.from(thrown);
    // The other page reports a failing endpoint. It concerns this one only if its appends wait.
    if (isBlocked || !error.code.startsWith("client/access-")) report(error);
    const delayMs = retryAfterMs(error) + backoff.nextMs();
    askAtMs = performance.now() + delayMs;
    retry.within(delayMs);
  };
  const check = serialized(() => settle().catch(failed));
  const retry = new Alarm(signal, check);
  const checkNow = (): void => {
    askAtMs = 0;
    check();
  };
  const checkWhenClosed = (page: string): void => {
    watched.add(page);
    store.profile.navigator.locks
      .request(pageLock(page), { mode: "shared", signal }, async () => check())
      .catch(report);
  };
  const haltIfMoved = serialized(async () => {
    const hasMoved = !remuda.ended && (await cache.hasLeft(streamId).catch(report));
    if (hasMoved) await remuda.haltAsMoved().catch(report);
  });

  remuda.addEventListener("held", () => {
    isBlocked = !remuda.session.hold?.isActive;
    announceHeld(remuda);
  });
  if (remuda.ended) return;
  const tabs = openChannel(store);
  tabs.onmessage = ({ data }: MessageEvent<string>) => {
    // The renewal halts the client if its user is gone, and reports its own failure.
    if (data === OTHER_USER && renewal.startHold) void Promise.allSettled([renewal.renew()]);
    if (!settler.isOfTenant(data)) return;
    haltIfMoved();
    // A halted page can release entries, but its worker no longer reaches the leader.
    const port: Port<"wakeLeader"> = remuda.port;
    port.call("wakeLeader", []).catch(report);
    check();
  };
  let wasCut = false;
  remuda.addEventListener("status", ({ detail: { connection } }) => {
    if (connection === "open" && wasCut) checkNow();
    wasCut = connection === "waiting" || (wasCut && connection !== "open");
    if (!remuda.ended) return;
    end.abort();
    tabs.close();
  });
  for (const type of ["grant", "key"]) remuda.addEventListener(type, checkNow);
  globalThis.addEventListener?.("focus", () => check(), { signal });
  check();
}
