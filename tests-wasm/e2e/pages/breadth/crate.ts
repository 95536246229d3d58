/** Messages and topics through the crate, as `tests-wasm/rust-app` exposes it. */
import type * as RustApp from "../../../rust-app/dist/app.js";
import type { ChatList, Connection } from "./connection.js";
import { Progress } from "./progress.js";
import type { Settings } from "./settings.js";
import type { Group } from "./topics.js";

async function load({ origin }: Settings): Promise<typeof RustApp> {
  const rust: typeof RustApp = await import(/* @vite-ignore */ `${origin}/app.js`);
  await rust.default();
  return rust;
}

const reportOnline = (): boolean => dispatchEvent(new Event("online"));

function follow(chat: RustApp.Chat): ChatList {
  const confirmed = new Progress();
  const run = async (): Promise<void> => {
    for (;;) {
      confirmed.set(chat.confirmed());
      await chat.changed();
    }
  };
  run().catch((thrown) => confirmed.fail(thrown));
  return { confirmed, append: (text) => chat.say(text), loadEarlier: (count) => chat.earlier(count) };
}

export async function openCrateChat(settings: Settings): Promise<Connection> {
  const app = await (await load(settings)).App.connect(settings.isPolling ?? false);
  while (!app.status().startsWith("Open")) await new Promise((resolve) => setTimeout(resolve, 10));
  return {
    list: async (lane, last) => follow(await app.chat(lane, last)),
    read: async (lane, count) => follow(await app.chat(lane)).confirmed.reach(count),
    queue: (lane, text) => app.queue(lane, JSON.stringify(text)),
    put: (lane, text) => app.put(lane, JSON.stringify(text)),
    resume: async () => void reportOnline(),
    close: async () => app.free(),
  };
}

export async function openCrateGroup(settings: Settings, id: Uint8Array): Promise<Group> {
  const token = settings.authorization.replace("Bearer ", "");
  const group = await (await load(settings)).Group.open(settings.provider, token, id);
  let latest = 0n;
  return {
    join: () => group.join(),
    async send(text) {
      latest = await group.send(text);
    },
    confirmAll: () => group.confirmed(latest),
    history: (count) => group.history(count),
    consume: (count) => group.consume(count),
    resume: reportOnline,
  };
}
