/** Sends a message once for each `messageId`. An id is in the queue, or else in the state that its message was applied to. */
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import { bytesToHex } from "../../common/hex.js";
import type { Topic, UnsentEntry } from "../types.js";
import { MAX_REMEMBERED, type Notes, readNotes } from "./group-state.js";
import { decode, type Intent } from "./records.js";

/** The state is rewritten for each envelope, so it holds short digests. */
const DIGEST_BYTES = 12;

/** Returns the number of the earlier send with this id, or else calls `send` with the id's digest. */
export async function sendOnce(
  topics: Topics,
  topic: Topic,
  messageId: string,
  send: (id: string) => Promise<bigint>,
): Promise<bigint> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(messageId));
  const id = bytesToHex(new Uint8Array(digest, 0, DIGEST_BYTES));
  const findOrSend = async (): Promise<bigint> => {
    // The queue is read first, because a send may be applied between the two reads.
    for (const { number, content, state } of (await topics.outbox(topic)) as UnsentEntry[]) {
      const [intent] = decode<Intent>(content);
      if (state !== "refused" && intent.type === "message" && intent.id === id) return number;
    }
    const state = await topics.readState(topic);
    const sent = state && readNotes(state)[0].sent?.find(([known]) => known === id);
    return sent ? BigInt(sent[1]) : send(id);
  };
  // Other tabs share the queue.
  return globalThis.navigator?.locks?.request(`remuda/mls/send/${topic}/${id}`, findOrSend) ?? findOrSend();
}

export function noteSent(notes: Notes, { id, number }: { id?: string | undefined; number?: string }): Notes {
  const sent = notes.sent ?? [];
  return id && number ? { ...notes, sent: [...sent.slice(1 - MAX_REMEMBERED), [id, number]] } : notes;
}
