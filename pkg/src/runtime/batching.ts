/** Joins the messages of a burst of appends between a page and its worker, so that the burst is handled in one task. */

/**
 * Returns a function that posts in order. `topic` names the call or event that a message belongs to.
 *
 * The first message of a burst is posted at once, and its repeats follow in a microtask as one array. A batch never mixes
 * types or topics, because a receiver's promises settle only after it. A reply therefore takes effect before later events.
 */
export function batching<Message extends { type: string }>(
  post: (message: Message | Message[]) => void,
): (message: Message, topic?: string) => void {
  let kind: string | undefined;
  const repeats: Message[] = [];
  const flush = (): void => {
    kind = undefined;
    if (repeats.length) post(repeats.splice(0));
  };
  return (message, topic) => {
    if (kind === message.type + topic) return void repeats.push(message);
    flush();
    post(message);
    if (topic !== "append" && topic !== "send") return;
    kind = message.type + topic;
    // Fake timers can replace `queueMicrotask`.
    void Promise.resolve().then(flush);
  };
}
