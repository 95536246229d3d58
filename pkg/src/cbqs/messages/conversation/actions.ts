/** The calls that change one message, or read it. `Messages` and `useMessages` both offer them. */
import type { Abortable } from "../../../common/abort.js";
import { lateModule } from "../../../common/late-module.js";
import type { Erasure } from "../../erasure-types.js";
import type { Remuda } from "../../page/remuda.js";
import type { AppendTicket } from "../../page/ticket.js";
import type { ListedMessage } from "../listed-message.js";
import type { Message, Parse } from "../message.js";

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
   * Erases the user's own message for good, with its edits and reactions. An admin can erase any. `files: true` also erases its files.
   * It needs `mayErase` from `authorize`. The request is stored, and waits while offline. This tab's lists leave the message out at once.
   * It resolves once the message is gone for everybody.
   * Throws `client/erase-denied` or `client/no-message`.
   */
  erase(message: MessageRef<T>, options?: { files?: boolean } & Abortable): Promise<Erasure>;
  /**
   * The message at a position, with its edits and reactions. Null if it is erased, or if the record there is no message.
   * Throws `client/no-message`, and `client/no-session` while offline unless it is among the latest stored messages.
   */
  get(position: string, options?: Abortable): Promise<ListedMessage<T> | null>;
}

/** The lane of a call. */
export interface Chat<T> {
  remuda: Remuda;
  lane: string;
  parse: Parse<T> | undefined;
}

export const loadCalls = lateModule(() => import("./calls.js"));

export function messageActions<T>(chat: Chat<T>): MessageActions<T> {
  return {
    edit: async (...args) => (await loadCalls()).edit(chat, ...args),
    react: async (...args) => (await loadCalls()).react(chat, ...args),
    erase: async (...args) => (await loadCalls()).erase(chat, ...args),
    get: async (...args) => (await loadCalls()).get(chat, ...args),
  };
}
