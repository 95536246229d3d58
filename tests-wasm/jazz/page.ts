/** The page of both sides. It loads a side's code only when it signs in, so that loading is measured. */
import { Progress } from "../e2e/pages/breadth/progress.js";
import type { Client, Settings, ShownMessage, Writer } from "./client.js";
import type { Message } from "./workload.js";

/** The most messages of a chat that the page renders. */
const VISIBLE = 50;

export interface Visit {
  settings: Settings;
  chats: string[];
  /** The number of messages in each chat. */
  length: number;
  /** How many of them the page asks for. Default: all. */
  last?: number;
}

/** Pages can compare this clock with each other. */
const nowMs = (): number => performance.timeOrigin + performance.now();

class View {
  /** The length of the chat, once the view has all the messages that it asked for. */
  readonly length = new Progress();
  messages: ShownMessage[] = [];
  shownMs = 0;
  readonly #element = document.body.appendChild(document.createElement("pre"));

  constructor(private readonly count: number) {}

  show(messages: ShownMessage[]): void {
    const visible = messages.slice(-VISIBLE);
    this.#element.textContent = visible.map(({ text }) => text).join("\n");
    this.messages = messages;
    this.shownMs = nowMs();
    const newest = messages.at(-1);
    if (newest && messages.length === this.count) this.length.set(newest.number + 1);
  }

  /** Resolves to the time at which the view showed the end of a chat of that length. */
  async reach(length: number): Promise<number> {
    await this.length.reach(length);
    return this.shownMs;
  }

  check(): void {
    const first = this.length.value - this.count;
    const isRight = this.messages.every(
      ({ number, text, author }, index) => number === first + index && text && author,
    );
    if (!isRight) throw new Error("A message is out of order, or lacks its text or its author.");
  }
}

const views = new Map<string, View>();
let client: Client | undefined;
let write: Writer;

async function signIn(settings: Settings): Promise<Client> {
  if (settings.client === "remuda") return (await import("./remuda-client.js")).openRemuda(settings.user);
  return (await import("./jazz-client.js")).openJazz(settings);
}

const ACTIONS = {
  /** Signs in and opens the chats. Returns the milliseconds until all are shown. */
  async visit({ settings, chats, length, last }: Visit): Promise<number> {
    const startMs = nowMs();
    client = await signIn(settings);
    for (const chat of chats) {
      const view = new View(last ?? length);
      views.set(chat, view);
      client.watch(chat, last ?? Infinity, (messages) => view.show(messages)).catch((error) => view.length.fail(error));
    }
    const times = await Promise.all([...views.values()].map((view) => view.reach(length)));
    for (const view of views.values()) view.check();
    return Math.max(startMs, ...times) - startMs;
  },
  shown: ({ chat, length }: { chat: string; length: number }): Promise<number> =>
    (views.get(chat) as View).reach(length),
  async openWriter(chat: string): Promise<void> {
    write = await (client as Client).writer(chat);
  },
  async send(messages: Message[]): Promise<{ startMs: number; endMs: number }> {
    const startMs = nowMs();
    await write(messages);
    return { startMs, endMs: nowMs() };
  },
  async stored(): Promise<void> {
    await client?.stored();
  },
};

export type Actions = typeof ACTIONS;
Object.assign(globalThis, { actions: ACTIONS });
