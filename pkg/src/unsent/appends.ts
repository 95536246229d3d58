/** Unsent appends are entries of the worker's outbox. `crate/position/src/outbox/hold.rs` has the rules of held ones. */

import type { HeldEntry, ListedEntry } from "../cbqs/held.js";
import type { Port } from "../cbqs/page/port.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { Backoff } from "../common/backoff.js";
import { erasureRequestsOf } from "../keys/user-store.js";
import type { StreamWork, WorkStore } from "./work.js";

const PAGE_BYTES = 1 << 20;

export interface AppendWork extends StreamWork {
  kind: "append";
  entry: bigint;
}

/** Those of the whole tenant, also if a successor has taken the outbox over. */
export function heldEntries(remuda: Remuda): Promise<HeldEntry[]> {
  const port: Port<"heldEntries"> = remuda.port;
  return port.call("heldEntries", []);
}

/** `remuda.outbox()` would leave out the entries that other pages hold. */
async function allEntries(remuda: Remuda): Promise<ListedEntry[]> {
  const port: Port<"outbox"> = remuda.port;
  const entries: ListedEntry[] = [];
  for (;;) {
    const page = await port.call("outbox", [entries.at(-1)?.entry ?? 0n, PAGE_BYTES]);
    if (page.length === 0) return entries;
    entries.push(...page);
  }
}

export const appends: WorkStore<AppendWork> = {
  async listOfUser({ store, outboxLanes }) {
    const erasures = await erasureRequestsOf(store).names();
    return [...erasures.map(() => ""), ...(await outboxLanes())].map((lane) => ({ kind: "append", lane }));
  },

  async list(remuda, isAboutHeld) {
    const entries = await (isAboutHeld ? heldEntries(remuda) : allEntries(remuda));
    return entries
      .filter(({ state }) => state !== "durable")
      .map(({ entry, lane, hold }) => {
        const { streamId } = hold ?? remuda.session;
        return { kind: "append", streamId, lane, page: hold?.page, entry };
      });
  },

  /** One transaction applies all verdicts. It also releases the entries that need none. */
  async settle(remuda, { actionOf, hasAllKeys, found, moved }) {
    const entries = await heldEntries(remuda);
    if (entries.length === 0) return;
    const verdicts = entries.map(({ entry, messageId, hold }) => ({
      entry,
      messageId,
      action: hold.page ? actionOf(hold.page) : undefined,
      found: found?.get(entry),
    }));
    const port: Port<"decideHeld"> = remuda.port;
    await port.call("decideHeld", [{ verdicts, hasAllKeys, formers: await moved?.formersOf(entries) }]);
  },

  async discard(remuda, work) {
    // The leader stores a dismissal after it has answered.
    const dismiss = async ({ entry }: AppendWork): Promise<void> => {
      const backoff = new Backoff({}, remuda);
      while ((await remuda.tryDismiss(entry)) === "asked") {
        if (remuda.ended) throw remuda.ended;
        await backoff.wait();
      }
    };
    await Promise.all(work.map(dismiss));
  },
};
