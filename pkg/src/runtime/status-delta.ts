/** A status lists every subscription, and few of them change at a time. Only those cross to another thread. */

interface Keyed {
  key: string;
}

/** A number stands for the subscription at that index of the previous status. */
export type Packed<T> = readonly (T | number)[];

/** One end of a series of statuses. The other end must get every one of them, in order. */
export class StatusDelta<T extends Keyed = Keyed> {
  #last: readonly T[] = [];

  /** It finds the subscriptions that are the same objects as before, if both lists ascend by key. */
  pack(subscriptions: readonly T[]): Packed<T> {
    const last = this.#last;
    this.#last = subscriptions;
    let at = 0;
    return subscriptions.map((subscription) => {
      if (last[at] === subscription) return at++;
      while (at < last.length && (last[at] as T).key < subscription.key) at++;
      return last[at] === subscription ? at++ : subscription;
    });
  }

  unpack(packed: Packed<T>): readonly T[] {
    const last = this.#last;
    this.#last = packed.map((it) => (typeof it === "number" ? (last[it] as T) : it));
    return [...this.#last];
  }

  // These are methods because webpack's minifier inlines a callback wrongly, if it uses a caller's variable.
  packMessage<Message extends object>(message: Message): Message {
    return mapSubscriptions(message, (subscriptions) => this.pack(subscriptions as T[]));
  }

  unpackMessage<Message extends object>(message: Message): Message {
    return mapSubscriptions(message, (packed) => this.unpack(packed as T[]));
  }
}

/** Converts the subscriptions of a worker's status event. Any other message is returned as it is. */
function mapSubscriptions<Message extends object>(
  message: Message,
  convert: (subscriptions: readonly Keyed[]) => Packed<Keyed>,
): Message {
  const { event } = message as { event?: { status?: { subscriptions?: Keyed[] } } };
  if (!event?.status?.subscriptions) return message;
  const status = { ...event.status, subscriptions: convert(event.status.subscriptions) };
  return { ...message, event: { ...event, status } };
}
