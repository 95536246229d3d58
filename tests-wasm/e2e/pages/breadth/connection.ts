/** One interface for the messages of the package, of the crate and of the plain client. */
import type { Progress } from "./progress.js";
import type { Environment } from "./settings.js";

export interface ChatList {
  /** The number of confirmed entries. */
  confirmed: Progress;
  append(text: string): Promise<unknown>;
  loadEarlier(count: number): Promise<unknown>;
}

export interface Connection {
  list(lane: string, last?: number): Promise<ChatList>;
  /** Iterates over the lane's first messages. */
  read(lane: string, count: number): Promise<void>;
  /** Resolves when the device has stored the message. */
  queue(lane: string, text: string): Promise<unknown>;
  /** Resolves when the server has stored it. */
  put(lane: string, text: string): Promise<unknown>;
  /** Reports that the network is back. */
  resume(): Promise<void>;
  close(): Promise<void>;
}

export async function openConnection(environment: Environment): Promise<Connection> {
  if (environment.client === "plain") return (await import("./plain/chats.js")).PlainChat.open(environment);
  if (environment.client === "crate") return (await import("./crate.js")).openCrateChat(environment);
  return (await import("./package.js")).openPackageChat(environment);
}
