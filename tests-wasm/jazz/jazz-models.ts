/** Two ways to keep a chat in Jazz. */
import { type Account, co, type Group, z } from "jazz-tools";
import type { ModelName, ShownMessage } from "./client.js";
import type { Message } from "./workload.js";

/** Jazz's own time limit is too short for a long history. */
export const PATIENT = { timeout: 600_000 };

const Entry = z.object({ number: z.number(), text: z.string() });
const Feed = co.feed(Entry);
const List = co.list(Entry);

export interface Chat {
  /** Resolves when the server has acknowledged the messages. */
  append(messages: Message[]): Promise<unknown>;
  /** Whether this copy is ready for the message with that number. */
  canAppend(number: number): boolean;
}

interface Model {
  create(owner: Group): string;
  load(id: string, loadAs: Account): Promise<Chat>;
  watch(id: string, loadAs: Account, last: number, show: (messages: ShownMessage[]) => void): void;
}

/** Each account has its own entries, so the reader merges them by the authors' clocks. */
function readFeed(feed: co.loaded<typeof Feed>, last: number): ShownMessage[] {
  const messages: (ShownMessage & { madeMs: number })[] = [];
  for (const [author, latest] of Object.entries(feed.perAccount))
    for (const { value, madeAt } of last === 1 ? [latest] : latest.all)
      if (value) messages.push({ ...value, author, madeMs: madeAt.getTime() });
  return messages.sort((a, b) => a.madeMs - b.madeMs || a.number - b.number).slice(-last);
}

function readList(list: co.loaded<typeof List>, last: number): ShownMessage[] {
  const messages: ShownMessage[] = [];
  for (let index = Math.max(0, list.length - last); index < list.length; index++)
    messages.push({ ...(list[index] as Message), author: list.$jazz.raw.editAt(index)?.by });
  return messages;
}

function append({ $jazz }: co.loaded<typeof Feed> | co.loaded<typeof List>, messages: Message[]): Promise<unknown> {
  for (const message of messages) $jazz.push(message);
  return $jazz.waitForSync(PATIENT);
}

export const MODELS: Record<ModelName, Model> = {
  CoFeed: {
    create: (owner) => Feed.create([], { owner }).$jazz.id,
    async load(id, loadAs) {
      const feed = await Feed.load(id, { loadAs });
      if (!feed.$isLoaded) throw new Error(`Jazz has not loaded ${id}.`);
      return { append: (messages) => append(feed, messages), canAppend: () => true };
    },
    watch: (id, loadAs, last, show) => void Feed.subscribe(id, { loadAs }, (feed) => show(readFeed(feed, last))),
  },
  CoList: {
    create: (owner) => List.create([], { owner }).$jazz.id,
    async load(id, loadAs) {
      const list = await List.load(id, { loadAs });
      if (!list.$isLoaded) throw new Error(`Jazz has not loaded ${id}.`);
      // An author answers the earlier messages, so the list has no concurrent branches.
      return { append: (messages) => append(list, messages), canAppend: (number) => list.length >= number };
    },
    watch: (id, loadAs, last, show) => void List.subscribe(id, { loadAs }, (list) => show(readList(list, last))),
  },
};
