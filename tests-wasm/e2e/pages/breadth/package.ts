/** Messages through the package. */
import { connect, type Messages, type Remuda } from "remuda";
import type { ChatList, Connection } from "./connection.js";
import { Progress } from "./progress.js";
import { type Settings, storageOf } from "./settings.js";

/** Resolves when the connection is open. */
export async function connectPackage(settings: Settings, user = settings.user): Promise<Remuda> {
  const transport = settings.isPolling ? { transport: "long-poll" as const } : {};
  const remuda = await connect(`${settings.origin}/access`, { token: user, ...storageOf(settings), ...transport });
  while (remuda.status.connection !== "open")
    await new Promise((changed) => remuda.addEventListener("status", changed, { once: true }));
  return remuda;
}

function follow(messages: Messages<unknown>): ChatList {
  const [lists, confirmed] = [messages.list(), new Progress()];
  const run = async (): Promise<void> => {
    for await (const list of lists) {
      let count = list.length;
      while (count > 0 && list[count - 1]?.state !== "confirmed") count--;
      confirmed.set(count);
    }
  };
  run().catch((thrown) => confirmed.fail(thrown));
  return { confirmed, append: (text) => messages.append(text), loadEarlier: (count) => lists.loadEarlier(count) };
}

export async function openPackageChat(settings: Settings): Promise<Connection> {
  const remuda = await connectPackage(settings);
  const queue = (lane: string, text: string) => remuda.append({ lane, payload: JSON.stringify(text) });
  return {
    list: async (lane, last) => follow(await remuda.messages(lane, last ? { from: { last } } : {})),
    async read(lane, count) {
      let left = count;
      for await (const _ of await remuda.messages(lane)) if (--left === 0) break;
    },
    queue,
    put: async (lane, text) => (await queue(lane, text)).durable,
    resume: async () => remuda.online(true),
    close: () => remuda.close(),
  };
}
