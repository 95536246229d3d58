/** The last message of a lane, with its edits and reactions. The worker reads it from the items that the lane's lists share. */

import type { ListedMessage } from "../cbqs/messages/listed-message.js";
import type { Parse } from "../cbqs/messages/message.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import type { PlaceKey } from "../common/place.js";

/** The places of the last records of a lane and of its companion, by the provider's word. */
export interface Ends {
  end: PlaceKey;
  companionEnd: PlaceKey;
}

export interface Preview<T> {
  last: ListedMessage<T> | null;
  /** False if the device lacks records, keys or certificates that the preview needs. */
  isComplete: boolean;
}

/** With a signal it downloads the records that the device lacks, and waits while offline. Without one it makes no request. */
export async function readPreview<T>(
  remuda: Remuda,
  name: string,
  ends: Ends,
  parse: Parse<T> | undefined,
  signal: AbortSignal | undefined,
): Promise<Preview<T>> {
  if (!ends.end) return { last: null, isComplete: true };
  const { MessageList, planList } = await remuda.lists.loadCalls();
  const options = { from: { last: 1 }, isSilent: true, ...(parse && { parse }), ...(signal && { signal }) };
  const plan = { ...planList(remuda, name, options), preview: { ...ends, mayFetch: signal !== undefined } };
  const list = new MessageList(remuda, plan, options, () => undefined);
  try {
    const isComplete = await list.follow(false);
    if (remuda.port.isClosed) throw remuda.ended;
    return { last: list.entries().at(-1) ?? null, isComplete };
  } finally {
    list.stop();
  }
}
