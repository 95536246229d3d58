/** Turns the options of `Remuda.messages` into the plan of a list in the worker. */
import { invalid, toU64 } from "../../common/arguments.js";
import type { ListPlan } from "../list-types.js";
import type { Remuda } from "../page/remuda.js";
import { toPosition } from "./message-range.js";
import { type MessagesOptions, planReader } from "./messages.js";

/** A list around a position starts with this many messages on each side, and follows as many of the latest. */
const AROUND = 25;

/** `count` is the number of messages on each side of `around`. Throws `client/invalid-argument`. */
export function planList<T>(
  remuda: Remuda,
  lane: string,
  { around, ...options }: MessagesOptions<T> = {},
  count: number = AROUND,
): ListPlan {
  const { session } = remuda;
  if (around !== undefined && (options.from || options.after || options.through))
    throw invalid("around", "passed without `from`, `after` and `through`", around);
  const position = around === undefined ? undefined : toPosition("around", around, session);
  const { subscription, plan } = planReader(remuda, lane, position ? { ...options, from: { last: AROUND } } : options);
  const { spec } = remuda.subscribe(subscription);
  const after = toU64(subscription.after, "after");
  const last = typeof subscription.from === "object" && after === 0n ? subscription.from.last : undefined;
  const hasCarriedNumbers = session.numbering !== undefined;
  return {
    ...plan,
    // A list shows an unchecked message, and judges it again later.
    waitsForAuthors: false,
    isSuccessor: session.streams !== undefined,
    spec,
    acceptsGaps: subscription.onGap === "accept",
    mayLeap: session.facts !== undefined,
    last,
    after: last !== undefined || hasCarriedNumbers ? undefined : after,
    startsAtItem: after > 0n,
    hasCarriedNumbers,
    around: position,
    before: count,
    later: count,
  };
}
