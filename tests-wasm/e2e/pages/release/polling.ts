/** One client that stays open between calls. It uses long-poll, so a test can intercept its requests. */
import { connect, type Remuda } from "remuda";
import type { User } from "./access.js";
import { take, text } from "./scenario.js";

let remuda: Remuda;

export const polling = {
  async open({ path, user }: User): Promise<void> {
    remuda = await connect(location.origin + path, { user, token: user, transport: "long-poll" });
  },

  /** Stores an append. */
  async queue(payload: string): Promise<void> {
    await remuda.append({ lane: "chat", payload });
  },

  /** Appends, and waits until the record is durable. */
  async put(payload: string): Promise<void> {
    const ticket = await remuda.append({ lane: "chat", payload });
    await ticket.durable;
  },

  /** The texts of the appends that are not durable. */
  async unsent(): Promise<(string | null)[]> {
    const entries = await take(remuda.outbox());
    return entries.filter(({ state }) => state !== "durable").map(({ payload }) => text(payload));
  },

  close: (): Promise<void> => remuda.close(),
};
