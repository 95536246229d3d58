/** The provider may have stored an append whose answer was lost. Its stream, or the successor, then has a verified record of it. */

import { epochOf, evidenceOf, isPlaced } from "../cbqs/placed.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { DurableAppend, Status } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";

/** How far back a lane is searched, and the pause after a failed search. */
const SEARCH = { pages: 40, records: 250, pauseMs: 3_000 };
const BAD_ANSWERS = ["client/range-read", "decode/*", "verify/*", "protocol/*", "evidence/*"];

/** Opens a second client in memory, so that a search leaves the application's subscriptions alone. */
export type OpenReader = () => Promise<Remuda>;

export interface Search {
  /** By message id. */
  copies: Map<string, DurableAppend>;
  /** Whether it has read all retained records of the lane. Only then does a missing copy say anything. */
  isComplete: boolean;
}

const nothing = (isComplete: boolean): Search => ({ copies: new Map(), isComplete });

/** Repeats a search until it has a result. Throws if `remuda` ends first, or after a failure that cannot pass. */
export async function lookUp(remuda: Remuda, openReader: OpenReader, lane: string, ids: string[]): Promise<Search> {
  for (; ; await remuda.wait(SEARCH.pauseMs)) {
    // An unconfirmed client opens no session, so its grant is not used before then.
    await untilStatus(remuda, ({ connection }) => connection === "open");
    const reader = await openReader();
    let isDone = false;
    try {
      const ended = untilStatus(remuda, () => isDone).then(() => nothing(false));
      return await Promise.race([findCopies(reader, lane, new Set(ids)), ended]);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      if (remuda.ended) throw thrown;
      // Giving up after a refusal or a false answer would repeat these appends, or let later ones overtake them.
      if (hasCode(error, BAD_ANSWERS)) remuda.report(error);
      // The lane does not exist, or the append will be refused too.
      else if (hasCode(error, ["provider/lane-*"])) return nothing(true);
      else if (hasCode(error, ["provider/verb-*", "client/no-range-reads"])) return nothing(false);
      else if (error.remedy !== "retry") throw thrown;
    } finally {
      isDone = true;
      await reader.close();
    }
  }
}

/** Throws once the client has closed or halted. */
async function untilStatus(remuda: Remuda, holds: (status: Status) => boolean): Promise<void> {
  while (!holds(remuda.status)) {
    if (remuda.ended) throw remuda.ended;
    await new Promise((resolve) => remuda.addEventListener("status", resolve, { once: true }));
  }
}

async function findCopies(reader: Remuda, lane: string, ids: Set<string>): Promise<Search> {
  const subscription = reader.subscribe({ lanes: [lane], from: { last: 1 }, onGap: "accept" });
  const copies = new Map<string, DurableAppend>();
  await subscription.caughtUp();
  let before = ((await subscription.boundary())?.lastItem ?? 0n) + 1n;
  for (let pages = 0; pages < SEARCH.pages && ids.size > 0; pages++) {
    const page = await subscription.loadEarlier(SEARCH.records, { before });
    for (const item of page) {
      if (!isPlaced(item) || !ids.delete(item.messageId)) continue;
      const record = {
        brokerEpoch: epochOf(item),
        sequence: item.sequence,
        durable: true as const,
        evidence: evidenceOf(item),
      };
      copies.set(item.messageId, record);
    }
    if (!page[0]) return { copies, isComplete: true };
    before = page[0].item;
  }
  return { copies, isComplete: false };
}
