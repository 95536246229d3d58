/** The actions of a member of chats. */
import { type ChatList, openConnection } from "./connection.js";
import type { Environment } from "./settings.js";
import { bursts, chatLine, range } from "./workload.js";

export async function start(environment: Environment) {
  const connection = await openConnection(environment);
  const lists = new Map<string, ChatList>();
  const listOf = (lane: string): ChatList => lists.get(lane) as ChatList;
  const shows = (lane: string, count: number): Promise<void> => listOf(lane).confirmed.reach(count);

  return {
    /** Opens the lists at once, and waits until each shows `count` messages. */
    async open(lanes: string[], count: number, last?: number): Promise<void> {
      const open = async (lane: string): Promise<void> => {
        lists.set(lane, await connection.list(lane, last ?? undefined));
        await shows(lane, count);
      };
      await Promise.all(lanes.map(open));
    },
    shows,
    read: (lane: string, count: number): Promise<void> => connection.read(lane, count),
    async loadEarlier(lane: string, count: number): Promise<void> {
      const goal = listOf(lane).confirmed.value + count;
      await listOf(lane).loadEarlier(count);
      await shows(lane, goal);
    },
    /** Appends to an open list at once, and waits until it shows the messages as confirmed. */
    async say(lane: string, count: number): Promise<void> {
      const goal = listOf(lane).confirmed.value + count;
      await Promise.all(range(count).map(() => listOf(lane).append(chatLine())));
      await shows(lane, goal);
    },
    /** Appends in order, as many at once as the outbox holds. It waits until the server has stored all. */
    async put(lane: string, count: number): Promise<void> {
      for (const burst of bursts(count)) await Promise.all(burst.map((text) => connection.put(lane, text)));
    },
    /** Stores one message after another. */
    async queue(lane: string, count: number): Promise<void> {
      for (const _ of range(count)) await connection.queue(lane, chatLine());
    },
    /** Goes online. One more append follows the queued ones, and so shows that they are stored. */
    async sendBacklog(lane: string): Promise<void> {
      await connection.resume();
      await connection.put(lane, chatLine());
    },
    close: (): Promise<void> => connection.close(),
  };
}
