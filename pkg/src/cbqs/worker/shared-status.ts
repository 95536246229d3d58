/** The leader's status in the other tabs. Each message has only the subscriptions that have changed. */
import type { ServiceContext } from "../../runtime/service.js";
import { type Packed, StatusDelta } from "../../runtime/status-delta.js";
import type { Status, SubscriptionStatus } from "../types.js";

export interface StatusMessage {
  type: "status-delta";
  /** Zero for a status that is complete. Any other continues the one with the number before it. */
  number: number;
  status: Omit<Status, "subscriptions"> & { subscriptions: Packed<SubscriptionStatus> };
}

export class SharedStatus {
  #sender = new StatusDelta<SubscriptionStatus>();
  #sent = 0;
  readonly #receiver = new StatusDelta<SubscriptionStatus>();
  /** The message that can be read next. */
  #expected: { from: string; number: number } | undefined;

  constructor(private readonly context: ServiceContext) {}

  send(status: Status): void {
    const packed = { ...status, subscriptions: this.#sender.pack(status.subscriptions) };
    this.context.broadcast({ type: "status-delta", number: this.#sent++, status: packed } satisfies StatusMessage);
  }

  sendComplete(status: Status): void {
    this.#sender = new StatusDelta();
    this.#sent = 0;
    this.send(status);
  }

  /** Null if this tab lacks the status before it. */
  receive({ number, status }: StatusMessage, from: string): Status | null {
    const follows = number === 0 || (this.#expected?.from === from && this.#expected.number === number);
    this.#expected = follows ? { from, number: number + 1 } : undefined;
    return follows ? { ...status, subscriptions: this.#receiver.unpack(status.subscriptions) } : null;
  }
}

/** Whether only counts and positions differ. A page must see every other change. */
export function hasSameStates(one: Status, other: Status): boolean {
  return (
    one.connection === other.connection &&
    one.transport === other.transport &&
    one.storage === other.storage &&
    one.subscriptions.length === other.subscriptions.length &&
    one.subscriptions.every((it, at) => hasSameState(it, other.subscriptions[at] as SubscriptionStatus))
  );
}

function hasSameState(one: SubscriptionStatus, other: SubscriptionStatus): boolean {
  return (
    one === other ||
    (one.key === other.key &&
      one.state === other.state &&
      one.caughtUp === other.caughtUp &&
      one.failure?.atMs === other.failure?.atMs)
  );
}
