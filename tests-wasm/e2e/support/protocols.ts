/** Every protocol behind one interface, for the rules that they share. The `open` functions run in a page. */
import { generateKeyPairSync, sign } from "node:crypto";
import { feedPublisher } from "remuda/watchtower";
import { feedActor } from "remuda/watchtower/actor";
import { bearer } from "./topics-host.js";

/** The page's helpers. */
export interface Kit {
  // biome-ignore lint/suspicious/noExplicitAny: The page imports the built package by its URL.
  load(entry: string): Promise<any>;
  options: { endpoint: string; allowLoopback: true; authorization(): Promise<string> };
  worker(name: string): () => Worker;
  isFirst: boolean;
}

export interface Opened {
  clients: (EventTarget & { role: string; status: { unreachable?: string | null } })[];
  items: AsyncIterable<{ payload?: Uint8Array; content?: Uint8Array }>;
  /** The call that makes a message arrive. */
  call(message: Uint8Array, number: number): Promise<unknown>;
}

export interface Protocol {
  open(kit: Kit): Promise<Opened>;
  /** Prepares the provider. The result publishes the messages that a page cannot. */
  serve?(endpoint: string): Promise<(message: Uint8Array, number: number) => Promise<unknown>>;
  /** The requests on which messages arrive. */
  route: RegExp;
  /** The longest silence that the manual allows, in seconds. */
  silence: number;
  /** The report of an HTTP 413. */
  refusal?: RegExp;
  isLongPoll?: boolean;
  /** Whether a message is lost while no connection is open. */
  isLossy?: boolean;
}

/** A worker that can send a message, but cannot process it. */
const outdatedWorker = (body: string): string => `import { serveTopics } from "/pkg/dist/streaming-worker.js";
  serveTopics({
    process() { ${body}; },
    prepare: ({ content }) => ({ data: Uint8Array.of(...new Uint8Array(16).fill(7), ...content) }),
  });`;

export const WORKERS: Record<string, string> = {
  "/topics.js": `import { serveTopics } from "/pkg/dist/streaming-worker.js";
    serveTopics({
      process: ({ payload, state }) => ({ outcome: "applied", state, messages: [{ content: payload.slice(16) }] }),
      prepare: ({ content }) => ({ data: Uint8Array.of(...new Uint8Array(16).fill(7), ...content) }),
    });`,
  "/topics-throws.js": outdatedWorker('throw new Error("unknown format")'),
  "/topics-unsupported.js": outdatedWorker('return { outcome: "blocked", on: "unsupported" }'),
  "/mls.js": `import { serveMls } from "/pkg/dist/streaming-mls-worker.js";
    serveMls({ checkCredential: () => true });`,
};

const STREAM: Protocol = {
  route: /\/cbqs$/,
  silence: 90,
  open: async ({ load, options }) => {
    const token = async (): Promise<string> => (await options.authorization()).replace("Bearer ", "");
    const remuda = await (await load("index")).connect("/access", { token });
    const items = remuda.subscribe({ lanes: ["chat"] });
    return { clients: [remuda], items, call: (payload) => remuda.append({ lane: "chat", payload }) };
  },
};

export const PROTOCOLS: Record<string, Protocol> = {
  "a stream": STREAM,
  "a stream over long-poll": { ...STREAM, isLongPoll: true, silence: 60 },
  topics: {
    route: /SubscribeStatic/,
    silence: 90,
    open: async ({ load, options, worker, isFirst }) => {
      const { openTopics, topicOf } = await load("streaming");
      const topics = await openTopics({ ...options, worker: worker("topics") });
      const group = topicOf("group", "07".repeat(16));
      if (isFirst) await topics.createGroup(group, { state: new Uint8Array(1) });
      return { clients: [topics], items: topics.replay(), call: (content) => topics.send(group, content) };
    },
  },
  MLS: {
    route: /SubscribeStatic/,
    silence: 90,
    open: async ({ load, options, worker }) => {
      const mls = await (await load("streaming-mls")).openMls({ ...options, worker: worker("mls"), identity: "alice" });
      const [group = await mls.createGroup()] = await mls.groups();
      return { clients: [mls.topics], items: mls.replay(), call: (content) => mls.send(group, content) };
    },
  },
  "a feed": {
    route: /get_since/,
    silence: 60,
    open: async ({ load, options }) => {
      const cadence = { leastMs: 500, mostMs: 500 };
      const feed = await (await load("watchtower")).openFeed({ ...options, stream: "prices", cadence });
      const call = (_: Uint8Array, number: number) => feed.giveKey(BigInt(number), new Uint8Array(32).fill(number));
      return { clients: [feed], items: feed.items(), call };
    },
    async serve(endpoint) {
      const pair = generateKeyPairSync("ed25519");
      const publicKey = pair.publicKey.export({ type: "spki", format: "der" }).subarray(-32).toString("hex");
      const signer = async (bytes: Uint8Array): Promise<Uint8Array> => sign(null, bytes, pair.privateKey);
      const actor = feedActor({ endpoint, stream: "prices", authorization: () => bearer("ticker") });
      await actor.init({ publisherKey: publicKey });
      const publisher = await feedPublisher({
        stream: "prices",
        headSequence: 0n,
        signingKeyId: 1n,
        publicKey,
        signer,
      });
      return async (payload, number) => {
        const seal = { keyEpoch: BigInt(number), key: new Uint8Array(32).fill(number) };
        return actor.publish(await publisher.publish({ kind: "note", payload, seal }));
      };
    },
  },
  BPS: {
    route: /\/bps\//,
    silence: 45,
    refusal: /could not be opened.*proxy/,
    isLossy: true,
    open: async ({ load, options }) => {
      const { openPublisher, openSubscriber } = await load("bps");
      const endpoint = `${options.endpoint.replace("http", "ws")}/bps/direct`;
      const cohort = { ...options, endpoint, topic: "01".repeat(32) };
      const publisher = await openPublisher({ ...cohort, key: new Uint8Array(32).fill(1) });
      const subscriber = await openSubscriber({ ...cohort, owner: publisher.owner });
      return { clients: [publisher, subscriber], items: subscriber.updates(), call: (it) => publisher.publish(it) };
    },
  },
};
