/** CBQS scenarios. Together they store every kind of position and item, and all three key databases. */
import { connect, holderKey, memberKey, type Remuda, type SubscriptionSpec } from "remuda";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import {
  ALL_BYTES,
  hex,
  json,
  type Network,
  originOf,
  type Scenario,
  take,
  text,
  unhex,
  until,
  utf8,
} from "./scenario.js";

interface Info {
  context: string;
  streamId: string;
  keyStreamId: string | null;
  rotationSeed: string;
  lanes: [{ id: string }, { id: string }, { id: string }];
}

const VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "LANE_ADMIN", "GROUP_ADMIN"];
const GROUP = "88".repeat(32);
const FULL: SubscriptionSpec = { lanes: "all", verification: "full-stream" };
const RECEIPTS: SubscriptionSpec = { lanes: "all", verification: "receipts" };
const scoped = (...lanes: string[]): SubscriptionSpec => ({ lanes, verification: "scoped-proofs" });

async function withClient<T>(
  network: Network,
  holderName: string,
  use: (remuda: Remuda, lane: string, info: Info) => Promise<T>,
): Promise<T> {
  const info = await json<Info>("/demo/info");
  const holder = await holderKey(holderName);
  const member = info.keyStreamId ? await memberKey() : null;
  const grant = async (request: object) =>
    unhex((await json<{ grant: string }>("/demo/grant", { holderKey: hex(holder.publicKey), ...request })).grant);
  const node = originOf(network);
  const remuda = await connect({
    node,
    context: info.context,
    streamId: info.streamId,
    endpoint: `${node.replace("http", "ws")}/cbqs`,
    allowLoopback: true,
    signer: holder.privateKey,
    grant: await grant({ verbs: VERBS, hpkeKey: member && hex(member.publicKey) }),
    ...(member && {
      keyStream: { memberKey: member, grant: await grant({ stream: info.keyStreamId, verbs: ["APPEND", "REPLAY"] }) },
    }),
  });
  try {
    if (network === "online") await until(() => remuda.status.connection === "open");
    return await use(remuda, info.lanes[1].id, info);
  } finally {
    await remuda.close();
  }
}

/** Keeps a subscription open until the client closes. */
async function hold(remuda: Remuda, spec: SubscriptionSpec): Promise<void> {
  void take(remuda.subscribe(spec));
  const key = await remuda.subscribe(spec).key();
  await until(() => remuda.status.subscriptions.some((it) => it.key === key && it.state === "live"));
}

const append = async (remuda: Remuda, lane: string, words: string) =>
  (await remuda.append({ lane, payload: utf8(words) })).durable;

async function stored(remuda: Remuda, spec: SubscriptionSpec) {
  const subscription = remuda.subscribe(spec);
  return {
    key: await subscription.key(),
    boundary: await subscription.boundary(),
    items: await subscription.read(0n, ALL_BYTES),
  };
}

async function textsThrough(remuda: Remuda, spec: SubscriptionSpec, last: string, after = 0n) {
  const texts = [];
  for await (const item of remuda.subscribe({ ...spec, after })) {
    if ("record" in item && item.record === "application") texts.push(text(item.payload));
    if (texts.at(-1) === last) break;
  }
  return texts;
}

export const fast: Scenario = {
  async write() {
    await withClient("online", "default", async (remuda, lane) => {
      await hold(remuda, FULL);
      await append(remuda, lane, "before the gap");
    });
    // The provider retains one earlier epoch, so two crashes leave a gap.
    await window.crashProvider();
    await window.crashProvider();
    await withClient("online", "default", async (remuda, lane, { lanes }) => {
      await remuda.subscribe(FULL).acceptGap();
      const both = scoped(lane, lanes[2].id);
      await hold(remuda, FULL);
      await hold(remuda, both);
      await append(remuda, lane, "in the snapshot");
      await textsThrough(remuda, both, "in the snapshot");

      const { privateKey, publicKey } = await holderKey();
      const sign = async (digest: Uint8Array) =>
        new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, new Uint8Array(digest)));
      const part = { lane, bytes: utf8("state"), reference: utf8("blob/1"), encryptionGeneration: 0n };
      const lastItem = (await remuda.subscribe(both).boundary())?.lastItem ?? 0n;
      const generation = await remuda
        .subscribe(both)
        .publishSnapshots(lastItem, [part], { publicKey: hex(publicKey), sign });
      await remuda.subscribe(scoped(lane)).hydrate({ ...generation, authorizedKeys: [hex(publicKey)] });

      await window.crashProvider();
      await append(remuda, lane, "after the crash");
      for (const spec of [FULL, both, scoped(lane)]) await textsThrough(remuda, spec, "after the crash");
      const refused = await remuda.append({ lane: "ee".repeat(32), payload: utf8("no such lane") });
      await until(() => refused.state === "failed");
    });
    await withClient("offline", "default", async (remuda, lane) => {
      for (const words of ["unsent 1", "unsent 2"]) await remuda.append({ lane, payload: utf8(words) });
    });
  },
  read: () =>
    withClient("offline", "default", async (remuda, lane, { lanes }) => ({
      holder: (await holderKey()).publicKey,
      full: await stored(remuda, FULL),
      twoLanes: await stored(remuda, scoped(lane, lanes[2].id)),
      hydrated: await stored(remuda, scoped(lane)),
      outbox: await take(remuda.outbox()),
    })),
  async resume() {
    const boundary = await withClient("offline", "default", (remuda) => remuda.subscribe(FULL).boundary());
    return withClient("online", "default", async (remuda, lane) => {
      await hold(remuda, FULL);
      await append(remuda, lane, "new");
      return textsThrough(remuda, FULL, "new", boundary?.lastItem);
    });
  },
};

export const encrypted: Scenario = {
  async write() {
    await withClient("online", "named", async (remuda, lane, { rotationSeed }) => {
      const pkcs8 = unhex(`302e020100300506032b657004220420${rotationSeed}`);
      const rotationKey = await crypto.subtle.importKey("pkcs8", pkcs8, "Ed25519", false, ["sign"]);
      const opened = new Promise((resolve) => remuda.addEventListener("key", resolve));
      const recipients = [(await memberKey()).publicKey];
      await remuda.publishKeyBatch({ generation: 0n, recipients, dataKey: new Uint8Array(32).fill(1), rotationKey });
      await opened;
      await remuda.createGroup({
        lane,
        group: GROUP,
        mode: "concurrent",
        visibilityTimeoutMs: 30_000n,
        maxVisibilityMs: 600_000n,
        maxInFlight: 8,
        maxAttempts: 5,
        recordDeadlineMs: 86_400_000n,
        deadLetterTtlMs: 86_400_000n,
        retentionPinUntilMs: 0n,
      });
      for (const words of ["acknowledged", "dead"]) await append(remuda, lane, words);
      const deliveries = remuda.group({ lane, group: GROUP });
      await (await deliveries.next()).value?.ack();
      await (await deliveries.next()).value?.reject("11".repeat(32));
      await take(remuda.deadLetters({ lane, group: GROUP }), 1);
      await textsThrough(remuda, RECEIPTS, "dead");
      await textsThrough(remuda, { lanes: [lane], verification: "receipts" }, "dead");
    });
    await withClient("offline", "named", (remuda, lane) => remuda.append({ lane, payload: utf8("unsent") }));
  },
  read: () =>
    withClient("offline", "named", async (remuda, lane) => ({
      holder: (await holderKey("named")).publicKey,
      member: (await memberKey()).publicKey,
      all: await stored(remuda, RECEIPTS),
      oneLane: await stored(remuda, { lanes: [lane], verification: "receipts" }),
      deadLetters: await take(remuda.deadLetters({ lane, group: GROUP }), 1),
      outbox: await take(remuda.outbox()),
    })),
  resume: () =>
    withClient("online", "named", async (remuda, lane) => {
      const replayed = await textsThrough(remuda, RECEIPTS, "unsent");
      const [delivery] = await take(remuda.group({ lane, group: GROUP }), 1);
      return { replayed, leased: text(delivery?.record.payload ?? null) };
    }),
};

function withDocument<T>(network: Network, use: (provider: RemudaProvider, remuda: Remuda) => Promise<T>): Promise<T> {
  return withClient(network, "default", async (remuda) => {
    const provider = new RemudaProvider(remuda, "notes", new Y.Doc());
    await (network === "online" ? provider.whenSynced : provider.whenLoaded);
    return use(provider, remuda).finally(() => provider.destroy());
  });
}

export const yjs: Scenario = {
  async write() {
    await withDocument("online", async (provider) => {
      provider.doc.getText().insert(0, "sent");
      await provider.whenDurable();
    });
    await withDocument("offline", async (provider, remuda) => {
      provider.doc.getText().insert(4, ", unsent");
      await until(async () => (await take(remuda.outbox())).some(({ state }) => state === "queued"));
    });
  },
  read: () =>
    withDocument("offline", async ({ doc, durableDoc }) => ({
      text: doc.getText().toString(),
      durable: durableDoc.getText().toString(),
    })),
  resume: () =>
    withDocument("online", async (provider) => {
      await provider.whenDurable();
      await until(() => provider.durableDoc.getText().length > "sent".length);
      return provider.durableDoc.getText().toString();
    }),
};
