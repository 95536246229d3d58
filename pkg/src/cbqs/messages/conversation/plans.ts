/** Turns the options of `Remuda.messages` into the readers of a list. */
import { invalid } from "../../../common/arguments.js";
import type { Remuda } from "../../page/remuda.js";
import { LATEST_CHANGES, parseChange } from "../change.js";
import { type ListPlan, MessageList } from "../message-list.js";
import { toPosition } from "../message-range.js";
import { type MessagesOptions, openReader } from "../messages.js";
import { POSITION } from "../position.js";
import { UnsentMessages } from "../unsent.js";
import type { ConversationPlan } from "./conversation.js";
import { Surroundings } from "./surroundings.js";

/** A list around a position starts with this many messages on each side, and follows as many of the latest. */
const AROUND = 25;

/** `count` is the number of messages on each side of `around`. Throws `client/invalid-argument`. */
export function planList<T>(
  remuda: Remuda,
  lane: string,
  options: MessagesOptions<T> | undefined,
  count: number = AROUND,
): ConversationPlan<T> {
  const { around, ...others } = options ?? {};
  const onSkip = (): void => undefined;
  return {
    lane,
    parse: others.parse,
    open:
      around === undefined
        ? (changed, skipped) => new MessageList(remuda, planLane(remuda, lane, others), changed, skipped)
        : planSurroundings(remuda, lane, others, around, count),
    planChanges: (companion) => planLane(remuda, companion, { from: LATEST_CHANGES, parse: parseChange, onSkip }),
  };
}

function planSurroundings<T>(
  remuda: Remuda,
  lane: string,
  options: MessagesOptions<T>,
  around: string,
  count: number,
): ConversationPlan<T>["open"] {
  const { from, after, through, parse } = options;
  if (from || after || through) throw invalid("around", "passed without `from`, `after` and `through`", around);
  const position = toPosition("around", around, remuda.session);
  const latest = planLane(remuda, lane, { ...options, from: { last: AROUND } });
  return (changed, skipped) => new Surroundings(remuda, latest, { position, count, parse }, changed, skipped);
}

function planLane<T>(remuda: Remuda, lane: string, options: MessagesOptions<T>): ListPlan<T> {
  const { parse, from, after, through } = options;
  return {
    lane,
    open: (listener) => openReader(remuda, lane, options, listener),
    openUnsent: () => new UnsentMessages(remuda, lane, parse),
    last: typeof from === "object" && !after && !through ? (from?.last ?? 0) : 0,
    after: typeof after === "bigint" ? after : 0n,
    startsAtItem: Boolean(after) && !POSITION.test(String(after)),
    startsLate: Boolean(from) && from !== "start",
  };
}
