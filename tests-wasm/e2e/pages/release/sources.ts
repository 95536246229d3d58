/** Scenarios for Watchtower feeds, BPS broadcasts and gRPC-Web topics. */
import { openPublisher, openSubscriber, ownerOf } from "remuda/bps";
import { openTopics, topicOf } from "remuda/streaming";
import { openFeed } from "remuda/watchtower";
import {
  ALL_BYTES,
  backendOf,
  json,
  type Network,
  originOf,
  type Scenario,
  take,
  text,
  until,
  utf8,
} from "./scenario.js";

function feedOf(network: Network, storage: "durable" | "memory" = "durable") {
  const options = { ...backendOf(network), allowLoopback: true, stream: localStorage.feed };
  return openFeed({ ...options, storage, start: 0n, mode: "push-with-pull-fallback" });
}

/** The provider makes a new feed at every start, so the fixture carries its own next messages. */
export const feed: Scenario = {
  async write() {
    localStorage.feed = (await json<{ streamId: string }>("/demo/watchtower")).streamId;
    const source = await feedOf("online");
    await take(source.items(), 5);
    await source.close();
    for (const text of ["sixth", "seventh"]) {
      await fetch("/demo/watchtower/publish", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ text }),
      });
    }
    await using all = await feedOf("online", "memory");
    localStorage.next = JSON.stringify((await take(all.items({ after: 5n }), 2)).map(({ signed }) => [...signed]));
  },
  async read() {
    await using source = await feedOf("offline");
    return { standing: await source.standing(), items: await source.read(0n, ALL_BYTES) };
  },
  async resume() {
    await using source = await feedOf("offline");
    // A feed drops a push while a request is in flight.
    while ((await source.standing()).lastItem < 7n) {
      for (const message of JSON.parse(localStorage.next)) await source.push(Uint8Array.from(message));
    }
    return (await take(source.items({ after: 5n }), 2)).map((item) =>
      "sequence" in item ? String(item.sequence) : "gap",
    );
  },
};

const AUTHOR = new Uint8Array(32).fill(7);

async function cohortOf(network: Network) {
  const { broker } = await json<{ broker: string }>("/demo/bps");
  return { endpoint: originOf(network).replace("http", "ws"), allowLoopback: true, broker, topic: "52".repeat(32) };
}

async function broadcast(updates: string[], total: number) {
  const cohort = await cohortOf("online");
  await using subscriber = await openSubscriber({ ...cohort, owner: await ownerOf(AUTHOR) });
  await until(() => subscriber.status.state === "open");
  await using publisher = await openPublisher({ ...cohort, key: AUTHOR });
  for (const update of updates) await publisher.publish(utf8(update));
  return (await take(subscriber.updates(), total)).map(({ payload }) => text(payload));
}

export const bps: Scenario = {
  async write() {
    await broadcast(["first", "second"], 2);
  },
  async read() {
    const cohort = await cohortOf("offline");
    await using subscriber = await openSubscriber({ ...cohort, owner: await ownerOf(AUTHOR) });
    await using publisher = await openPublisher({ ...cohort, key: AUTHOR });
    return {
      subscriber: await subscriber.standing(),
      publisher: await publisher.standing(),
      updates: await subscriber.read(0n, ALL_BYTES),
    };
  },
  resume: () => broadcast(["third"], 3),
};

const [CHAT, BLOCKED, DRAFTS] = [
  topicOf("group", "01".repeat(16)),
  topicOf("group", "02".repeat(16)),
  topicOf("group", "03".repeat(16)),
];

function topicsOf(network: Network) {
  const worker = () => new Worker(new URL("./topics.worker.ts", import.meta.url), { type: "module" });
  return openTopics({ ...backendOf(network), allowLoopback: true, worker });
}

export const topics: Scenario = {
  async write() {
    const online = await topicsOf("online");
    for (const group of [CHAT, BLOCKED, DRAFTS]) await online.createGroup(group, { state: new Uint8Array(1) });
    await online.follow([topicOf("welcome", "04".repeat(32)), topicOf("identity", "05".repeat(32))]);
    for (const words of ["acknowledged", "unacknowledged", "rejected"]) await online.send(CHAT, utf8(words));
    await online.send(BLOCKED, utf8("blocked"));
    await take(online.messages(), 2);
    await until(async () => (await online.rejections(CHAT)).length > 0);
    await until(async () => (await online.catchUp()).topics.some((it) => it.topic === BLOCKED && it.received > 0n));
    // The development backend does not store messages across restarts, so these two cannot resume.
    await online.unfollow([CHAT, BLOCKED]);
    await online.close();
    await using offline = await topicsOf("offline");
    await offline.send(DRAFTS, utf8("unsent"));
  },
  async read() {
    await using source = await topicsOf("offline");
    const { messages, cursor } = await source.history();
    await until(async () => (await source.catchUp()).topics.length > 0);
    const followed = (await source.catchUp()).topics.map(({ topic, received, processed }) => ({
      topic,
      received,
      processed,
    }));
    return { cursor, followed, messages: await take(messages), rejections: await source.rejections(CHAT) };
  },
  async resume() {
    await using source = await topicsOf("online");
    return (await take(source.messages(), 2)).map(({ content }) => text(content));
  },
};
