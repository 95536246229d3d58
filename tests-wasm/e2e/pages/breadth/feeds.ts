/** The actions of a reader of a Watchtower feed, and of a BPS subscriber. */
import { openSubscriber } from "remuda/bps";
import { openFeed } from "remuda/watchtower";
import { Progress } from "./progress.js";
import { type Environment, storageOf } from "./settings.js";

export function cohortOf({ provider, authorization }: Environment) {
  const endpoint = `${provider.replace("http", "ws")}/bps/direct`;
  return { endpoint, authorization, allowLoopback: true, topic: "01".repeat(32) };
}

export async function start(environment: Environment) {
  const received = new Progress();

  function count(items: AsyncIterable<unknown>): void {
    const run = async (): Promise<void> => {
      for await (const _ of items) received.set(received.value + 1);
    };
    run().catch((thrown) => received.fail(thrown));
  }

  return {
    async openFeed(stream: string, pubkey: string): Promise<void> {
      const { provider: endpoint, authorization } = environment;
      const schedule = [{ signingKeyId: 1n, pubkey, effectiveSequence: 1n }];
      const options = { endpoint, authorization, allowLoopback: true, ...storageOf(environment) };
      count((await openFeed({ ...options, stream, schedule })).items());
    },
    async subscribe(owner: string): Promise<void> {
      const subscriber = await openSubscriber({ ...cohortOf(environment), owner, ...storageOf(environment) });
      while (subscriber.status.state !== "open")
        await new Promise((changed) => subscriber.addEventListener("status", changed, { once: true }));
      count(subscriber.updates());
    },
    receive: (count: number): Promise<void> => received.reach(count),
  };
}
