/** The bodies of `MessageActions`, and the code of lists, dialogs and outages. Neither a first text nor a loop needs them. */
import { type Abortable, abortable } from "../../../common/abort.js";
import { invalid } from "../../../common/arguments.js";
import { companionOf } from "../../../common/companion.js";
import type { Erasure } from "../../erasure-types.js";
import { isOfOwner, rightsOf } from "../../page/access.js";
import type { Remuda } from "../../page/remuda.js";
import type { AppendTicket } from "../../page/ticket.js";
import { isReaction, MAX_REACTION_LENGTH, type Target } from "../change.js";
import { planList } from "../list-plan.js";
import type { ListedMessage } from "../listed-message.js";
import { encodeData, type Message } from "../message.js";
import { MessageList } from "../message-list.js";
import { toPosition } from "../message-range.js";
import type { Chat, MessageRef } from "./actions.js";
import { hasSigner } from "./changes.js";
import { notAuthor, offlineError, viewerError } from "./errors.js";

export { askInDialog } from "../../page/ask-user.js";
export { haltIfDeleted, isDeleted } from "../../page/deletion.js";
export { dismiss } from "../../page/dismiss.js";
export { findErased } from "../erased-positions.js";
export { readChanges } from "./change-loop.js";
export { findRecord } from "./stretches.js";
export { MessageList, planList };

export async function edit<T>(
  chat: Chat<T>,
  message: MessageRef<T>,
  data: T,
  options: Abortable = {},
): Promise<AppendTicket> {
  const target = await signedTargetOf(chat, message);
  if (target.author !== ownAuthor(chat.remuda)) throw notAuthor();
  return append(chat, `{"message":${JSON.stringify(target)},"edit":${encodeData(data, chat.parse)}}`, options);
}

export async function react<T>(
  chat: Chat<T>,
  message: MessageRef<T>,
  reaction: string,
  { isOn = true, ...options }: { isOn?: boolean } & Abortable = {},
): Promise<AppendTicket> {
  if (!isReaction(reaction)) throw invalid("reaction", `1 to ${MAX_REACTION_LENGTH} characters`, reaction);
  if (typeof isOn !== "boolean") throw invalid("isOn", "true or false", isOn);
  if (ownAuthor(chat.remuda) === null) throw invalid("the client", "a member's, because a reaction names a user", null);
  return append(chat, JSON.stringify({ message: await signedTargetOf(chat, message), reaction, isOn }), options);
}

export async function erase<T>(
  chat: Chat<T>,
  message: MessageRef<T>,
  options: { files?: boolean } & Abortable = {},
): Promise<Erasure> {
  const { remuda, lane } = chat;
  const { id, position = null } = await targetOf(chat, message);
  const eraser = await remuda.session.loadEraser?.();
  if (!eraser) throw invalid("the client", "one of `connect(url)`, which can ask the owner", null);
  return eraser.eraseOwn(remuda, lane, { id, position }, options);
}

export async function get<T>(
  { remuda, lane, parse }: Chat<T>,
  given: string,
  options: Abortable = {},
): Promise<ListedMessage<T> | null> {
  const position = toPosition("position", given, remuda.session);
  const reading = { ...(parse && { parse }), around: position, isSilent: true };
  let check = (): void => undefined;
  // Messages that arrive together are judged together.
  const list = new MessageList(remuda, planList(remuda, lane, reading, 0), reading, () => setTimeout(check));
  const unwatch = remuda.statuses.watch(null, () => setTimeout(check));
  const found = new Promise<ListedMessage<T> | null>((resolve, reject) => {
    check = () => {
      const entry = list.entries().find(({ message }) => message?.record.position === position);
      const isOffline = remuda.status.connection === "waiting" && list.hasReadStored;
      if (list.isCaughtUp || (entry && isOffline)) resolve(entry ?? null);
      else if (isOffline) reject(offlineError());
    };
    list.follow(true).then(() => reject(remuda.ended), reject);
  });
  return abortable(options, () => found).finally(() => {
    unwatch();
    list.stop();
  });
}

async function append({ remuda, lane }: Chat<unknown>, payload: string, { signal }: Abortable): Promise<AppendTicket> {
  if (!rightsOf("", remuda.session.grant).verbs.includes("APPEND")) throw viewerError();
  // After a recovery, only the lane itself leads to its companion's copy.
  await remuda.session.table("lane").add(lane, { version: 1 });
  return remuda.append({ lane: companionOf(await remuda.lane(lane)), payload }, signal && { signal });
}

/** Null for the owner. */
function ownAuthor({ session }: Remuda): string | null {
  return isOfOwner(session.grant) ? null : session.user;
}

async function targetOf<T>({ remuda, lane }: Chat<T>, given: MessageRef<T>): Promise<Target> {
  const entry = { ...given } as Partial<Message<T>> & ListedMessage<T>;
  const record = entry.record ?? entry.message?.record;
  // The outbox entry of an unsent message may be that of its edit.
  const { lane: stored = "" } = record ?? entry.outbox ?? {};
  const id = await remuda.lane(lane);
  if (companionOf(stored) !== companionOf(id)) throw invalid("message", "a message of this lane", given);
  const appended = entry.outbox?.lane === id ? entry.outbox.record : null;
  const position = record?.position ?? (appended?.durable ? appended.position : "");
  return { id: record?.messageId ?? entry.id, author: entry.author, ...(position && { position }) };
}

async function signedTargetOf<T>(chat: Chat<T>, given: MessageRef<T>): Promise<Target> {
  const target = await targetOf(chat, given);
  if (chat.remuda.session.authors && hasSigner(given)) return target;
  throw invalid("message", "signed by a known author, on a stream with `authors`", given);
}
