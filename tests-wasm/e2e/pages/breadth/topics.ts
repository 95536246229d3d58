/** The actions of a member of one topic. */
import { openTopics, topicOf } from "remuda/streaming";
import { openCrateGroup } from "./crate.js";
import type { Bytes } from "./plain/store.js";
import { openPlainGroup } from "./plain/topics.js";
import { type Environment, storageOf } from "./settings.js";
import { chatLine, range } from "./workload.js";

export interface Group {
  /** Follows the group, and stores the messages that the backend has. */
  join(): Promise<void>;
  /** Resolves when the device has stored the message. */
  send(text: string): Promise<void>;
  /** Resolves when the backend has every sent message. */
  confirmAll(): Promise<void>;
  /** Reads stored messages. */
  history(count: number): Promise<void>;
  /** Reads stored messages, and stores the position after each. */
  consume(count: number): Promise<void>;
  /** Reports that the network is back. */
  resume(): void;
}

async function take(messages: AsyncIterable<unknown>, count: number): Promise<void> {
  let left = count;
  for await (const _ of messages) if (--left === 0) return;
  throw new Error(`${left} messages are missing.`);
}

async function openPackageGroup(environment: Environment, id: Bytes): Promise<Group> {
  const { provider: endpoint, authorization } = environment;
  const worker = (): Worker => environment.startWorker("topics");
  const topics = await openTopics({ endpoint, authorization, allowLoopback: true, worker, ...storageOf(environment) });
  const group = topicOf("group", id);
  let latest = 0n;
  return {
    async join() {
      await topics.createGroup(group, { state: new Uint8Array(1) });
      await topics.sync();
    },
    async send(text) {
      latest = (await topics.send(group, new TextEncoder().encode(text))).number;
    },
    confirmAll: () => topics.confirmed(group, latest),
    history: async (count) => take((await topics.history()).messages, count),
    consume: (count) => take(topics.messages(), count),
    resume: () => globalThis.dispatchEvent?.(new Event("online")),
  };
}

const OPENERS = { package: openPackageGroup, crate: openCrateGroup, plain: openPlainGroup };

export async function start(environment: Environment) {
  let group: Group;
  return {
    async open(id: number[]): Promise<void> {
      group = await OPENERS[environment.client](environment, Uint8Array.from(id));
    },
    join: (): Promise<void> => group.join(),
    history: (count: number): Promise<void> => group.history(count),
    consume: (count: number): Promise<void> => group.consume(count),
    /** Sends each message after the confirmation of the one before. */
    async converse(count: number): Promise<void> {
      for (const _ of range(count)) {
        await group.send(chatLine());
        await group.confirmAll();
      }
    },
    async queue(count: number): Promise<void> {
      for (const _ of range(count)) await group.send(chatLine());
    },
    async sendBacklog(): Promise<void> {
      group.resume();
      await group.confirmAll();
    },
  };
}
