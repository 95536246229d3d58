/** The last message and the unread count of many lanes. */

import type { Parse } from "../cbqs/messages/message.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, toOptions } from "../common/arguments.js";
import { InboxLanes, type InboxRow } from "./lanes.js";

export type { InboxRow };

/**
 * Yields all rows at once and after each change, the latest activity first. It leaves out the lanes that the user may not read.
 * It throws the failure that ends the inbox. Leaving a loop does not close it.
 */
export interface Inbox<T> extends AsyncIterable<readonly InboxRow<T>[]> {
  readonly rows: readonly InboxRow<T>[];
  /** Whether the rows have all that the provider has announced. It stays false after an offline start until the client connects. */
  readonly caughtUp: boolean;
  /** Resolves once the stored rows of these lanes are in `rows`. */
  add(lanes: readonly string[]): Promise<void>;
  remove(lanes: readonly string[]): void;
  /**
   * Marks a lane as read through a message's position, by default through the row's last message. A mark only moves forwards.
   * It resolves once the device has stored the mark, also offline. An open inbox then sends it to the user's other devices.
   * Throws `client/invalid-argument`, or `client/no-message` for a position of another lane.
   */
  markRead(lane: string, position?: string): Promise<void>;
  close(): void;
}

export function checkLanes(remuda: Remuda, lanes: readonly string[]): readonly string[] {
  if (!Array.isArray(lanes)) throw invalid("lanes", "a list of lanes", lanes);
  return lanes.map((lane) => remuda.checkLane(lane));
}

/**
 * Follows the last message and the unread count of each lane, until `close`. It resolves with the stored rows, also offline.
 * Its cost follows what has changed, and not the number of lanes. Throws `client/invalid-argument`.
 */
export async function inbox<T = unknown>(
  remuda: Remuda,
  lanes: readonly string[],
  options: { parse?: Parse<T> } & Abortable = {},
): Promise<Inbox<T>> {
  if (typeof remuda?.checkLane !== "function") throw invalid("remuda", "the result of `await connect()`", remuda);
  const { parse, signal } = toOptions(options);
  if (parse !== undefined && typeof parse !== "function") throw invalid("parse", "a function", parse);
  const waiting = new Set<() => void>();
  let version = 0;
  let outcome: PromiseSettledResult<void> | undefined;
  const wake = (): void => {
    for (const resolve of waiting) resolve();
    waiting.clear();
  };
  const state = new InboxLanes(remuda, parse, () => {
    version += 1;
    wake();
  });
  signal?.addEventListener("abort", () => state.stop());
  await abortable(options, () => state.add(checkLanes(remuda, lanes)));
  void Promise.allSettled([state.follow()]).then(([result]) => {
    outcome = result;
    // The last rows of a user who was signed out are empty.
    if (remuda.hasLostUser) version += 1;
    wake();
  });
  return {
    get rows() {
      return state.rows();
    },
    get caughtUp() {
      return state.isCaughtUp;
    },
    add: async (more) => state.add(checkLanes(remuda, more)),
    remove: (fewer) => state.remove(checkLanes(remuda, fewer)),
    markRead: (lane, position) => state.markRead(lane, position),
    close: () => state.stop(),
    async *[Symbol.asyncIterator]() {
      for (let seen = -1; ; ) {
        if (seen === version && !outcome) await new Promise<void>((resolve) => waiting.add(resolve));
        // Changes that arrive together are drawn together.
        await new Promise((resolve) => setTimeout(resolve));
        const [end, isDue] = [outcome, seen !== version];
        seen = version;
        if (isDue) yield state.rows();
        if (end?.status === "rejected") throw end.reason;
        if (end) return;
      }
    },
  };
}
