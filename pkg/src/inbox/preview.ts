/** The last message of a lane, with its edits and reactions. The worker reads it from the items that the lane's lists share. */

import type { LaneState } from "../cbqs/messages/conversation/lane-poll.js";
import type { ListedMessage } from "../cbqs/messages/listed-message.js";
import type { Parse } from "../cbqs/messages/message.js";
import type { Remuda } from "../cbqs/page/remuda.js";

export interface Preview<T> {
  last: ListedMessage<T> | null;
  /** False if the device lacks records, keys or certificates that the preview needs. */
  isComplete: boolean;
}

export class Previews<T> {
  constructor(
    private readonly remuda: Remuda,
    private readonly parse: Parse<T> | undefined,
  ) {}

  /** It makes no request. */
  stored(name: string, state: LaneState): Promise<Preview<T>> {
    return this.#read(name, state, undefined);
  }

  /** It downloads the records that the device lacks, and waits while offline. */
  fetch(name: string, state: LaneState, signal: AbortSignal): Promise<Preview<T>> {
    return this.#read(name, state, signal);
  }

  async #read(name: string, { end, companionEnd }: LaneState, signal: AbortSignal | undefined): Promise<Preview<T>> {
    if (!end) return { last: null, isComplete: true };
    const { remuda, parse } = this;
    const { MessageList, planList } = await remuda.lists.loadCalls();
    const options = { from: { last: 1 }, ...(parse && { parse }), ...(signal && { signal }) };
    const plan = { ...planList(remuda, name, options), preview: { end, companionEnd, mayFetch: signal !== undefined } };
    const list = new MessageList(remuda, plan, options, () => undefined);
    try {
      const isComplete = await list.follow(false);
      if (remuda.port.isClosed) throw remuda.ended;
      return { last: list.entries().at(-1) ?? null, isComplete };
    } finally {
      list.stop();
    }
  }
}
