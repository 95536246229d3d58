/** Remuda with its default options. */
import { connect } from "remuda";
import type { Client } from "./client.js";
import type { Message } from "./workload.js";

export async function openRemuda(user: string): Promise<Client> {
  const remuda = await connect("/access", { token: user });
  return {
    async watch(lane, last, show) {
      const chat = await remuda.messages<Message>(lane, Number.isFinite(last) ? { from: { last } } : {});
      for await (const list of chat.list()) {
        const confirmed = list.filter(({ state }) => state === "confirmed").slice(-last);
        show(confirmed.map(({ data, author }) => ({ ...(data as Message), author })));
      }
    },
    async writer(lane) {
      const chat = await remuda.messages<Message>(lane);
      return (messages) => Promise.all(messages.map(async (message) => (await chat.append(message)).durable));
    },
    // Remuda stores a message before it shows it.
    stored: () => Promise.resolve(),
  };
}
