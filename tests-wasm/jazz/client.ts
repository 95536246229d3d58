/** One interface for a page's client of Remuda and of Jazz. */
import type { Author, History, Message } from "./workload.js";

export type ModelName = "CoFeed" | "CoList";

export interface JazzAccount {
  accountID: string;
  accountSecret: string;
}

export interface JazzTeam {
  /** In the order of `AUTHORS`. */
  accounts: JazzAccount[];
  chats: Record<ModelName, Record<History, string[]>>;
}

export type Settings =
  | { client: "remuda"; user: Author }
  | { client: "jazz"; server: `ws://${string}`; account: JazzAccount; model: ModelName };

export interface ShownMessage extends Message {
  author: unknown;
}

/** Appends the messages at once. It resolves when the server has acknowledged all. */
export type Writer = (messages: Message[]) => Promise<unknown>;

export interface Client {
  /** Calls `show` after each change, with the `last` messages. It rejects if the chat fails. */
  watch(chat: string, last: number, show: (messages: ShownMessage[]) => void): Promise<void>;
  writer(chat: string): Promise<Writer>;
  /** Resolves when the device has stored all that it has shown. */
  stored(): Promise<unknown>;
}
