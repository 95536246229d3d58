/** The calls that change one message, or read it. `Messages` and `useMessages` both offer them. */
import { type Abortable, abortable } from "../../common/abort.js";
import { invalid } from "../../common/arguments.js";
import { companionOf } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { isOfOwner, rightsOf } from "../access.js";
import { isReaction, MAX_REACTION_LENGTH, type Target } from "../change.js";
import { encodeData, type Message, type Parse } from "../message.js";
import { offlineError } from "../patiently.js";
import type { Remuda } from "../remuda.js";
import type { AppendTicket } from "../ticket.js";
import type { ListedMessage } from "../unsent.js";
import { hasSigner } from "./changes.js";
import { Conversation, type ConversationPlan } from "./conversation.js";

/** An entry of a list, or a message of a loop. */
export type MessageRef<T> = ListedMessage<T> | Message<T>;

export interface MessageActions<T> {
  /**
   * Replaces the `data` of the user's own message in every list, also offline and before the message is sent.
   * Throws `client/not-author`, `provider/verb-denied` for a viewer, and the errors of `append`.
   */
  edit(message: MessageRef<T>, data: T, options?: Abortable): Promise<AppendTicket>;
  /**
   * Adds the user's reaction to a message, also offline. `isOn: false` takes it back. A reaction is a text of up to 64 characters.
   * Throws `provider/verb-denied` for a viewer, and the errors of `append`.
   */
  react(message: MessageRef<T>, reaction: string, options?: { isOn?: boolean } & Abortable): Promise<AppendTicket>;
  /**
   * The message at a position, with its edits and reactions. Null if it is erased, or if the record there is no message.
   * Throws `client/no-message`, and `client/no-session` while offline unless it is among the latest stored messages.
   */
  get(position: string, options?: Abortable): Promise<ListedMessage<T> | null>;
}

/** `planAround` plans the list of only the message at a position. */
export function messageActions<T>(
  remuda: Remuda,
  lane: string,
  parse: Parse<T> | undefined,
  planAround: (position: string) => ConversationPlan<T>,
): MessageActions<T> {
  const append = async (payload: string, { signal }: Abortable): Promise<AppendTicket> => {
    if (!rightsOf("", remuda.session.grant).verbs.includes("APPEND")) {
      const meaning = "A viewer can neither edit nor react. Admit the user as an editor.";
      throw new RemudaError({ code: "provider/verb-denied", remedy: "fix-request", meaning });
    }
    return remuda.append({ lane: companionOf(await remuda.lane(lane)), payload }, signal && { signal });
  };
  return {
    async edit(message, data, options = {}) {
      const target = await targetOf(remuda, lane, message);
      if (target.author !== ownAuthor(remuda)) throw RemudaError.client("client/not-author");
      return append(`{"message":${JSON.stringify(target)},"edit":${encodeData(data, parse)}}`, options);
    },
    async react(message, reaction, { isOn = true, ...options } = {}) {
      if (!isReaction(reaction)) throw invalid("reaction", `1 to ${MAX_REACTION_LENGTH} characters`, reaction);
      if (ownAuthor(remuda) === null)
        throw invalid("the client", "a member's, because a reaction names its user", null);
      const target = await targetOf(remuda, lane, message);
      return append(JSON.stringify({ message: target, reaction, isOn: Boolean(isOn) }), options);
    },
    get: async (position, options = {}) => readOne(remuda, planAround(position), options),
  };
}

/** Null for the owner. */
function ownAuthor({ session }: Remuda): string | null {
  return isOfOwner(session.grant) ? null : session.user;
}

export async function targetOf<T>(remuda: Remuda, lane: string, given: MessageRef<T>): Promise<Target> {
  const entry = { ...given } as Partial<Message<T>> & ListedMessage<T>;
  const record = entry.record ?? entry.message?.record;
  const stored = record ?? entry.outbox;
  const id = await remuda.lane(lane);
  // The outbox entry of an unsent message may be that of its edit.
  if (companionOf(stored?.lane ?? "") !== companionOf(id)) throw invalid("message", "a message of this lane", given);
  if (!remuda.session.authors || !hasSigner(entry))
    throw invalid("message", "signed by a known author, on a stream with `authors`", given);
  return { id: record?.messageId ?? entry.id, author: entry.author, ...(record && { position: record.position }) };
}

async function readOne<T>(
  remuda: Remuda,
  plan: ConversationPlan<T>,
  options: Abortable,
): Promise<ListedMessage<T> | null> {
  let check = (): void => undefined;
  /** Whether the device has stored nothing of the lane. */
  let isEmpty = false;
  // Messages that arrive together are judged together.
  const list = new Conversation(remuda, plan, () => setTimeout(check));
  const unwatch = remuda.statuses.watch(null, () => setTimeout(check));
  const found = new Promise<ListedMessage<T> | null>((resolve, reject) => {
    check = () => {
      const entry = list.entries().find(({ message }) => message?.record.position === plan.around?.position);
      const isOffline = remuda.status.connection === "waiting" && (isEmpty || list.hasReadStored);
      if (list.isCaughtUp || (entry && isOffline)) resolve(entry ?? null);
      else if (isOffline) reject(offlineError());
    };
    const onStored = ({ page }: { page: unknown[] }): void => {
      isEmpty = page.length === 0;
      check();
    };
    remuda
      .subscribe({ lanes: [plan.lane], from: { last: 1 } })
      .storedBefore(null, 1)
      .then(onStored, reject);
    list.follow(true).then(() => reject(remuda.ended), reject);
  });
  return abortable(options, () => found).finally(() => {
    unwatch();
    list.stop();
  });
}
