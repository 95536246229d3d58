/** Runs one action of a stream owner or a feed user, and prints its result: node operator.mjs NODE STATE ACTION JSON_ARGUMENTS */
import { createPrivateKey, createPublicKey, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { issueTopicsToken, listStreams, listTenants, moveDocument, openStream } from "remuda/admin";
import { feedPublisher, openFeed } from "remuda/watchtower";
import { feedActor } from "remuda/watchtower/actor";
import { readDocument } from "remuda/yjs/keeper";
import { summarize } from "../pages/release/large-shapes.js";
import { tenantSet } from "./tenant-set.mjs";

const [node, state, action, list] = process.argv.slice(2);
const keys = JSON.parse(readFileSync("owner/keys.json", "utf8"));
const owner = { node, keys, token: process.env.REMUDA_OPERATOR_TOKEN, state };

/** @param {number} seed */
function feedKey(seed) {
  const der = Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), Buffer.alloc(32, seed)]);
  const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  const publicKey = createPublicKey(key).export({ type: "spki", format: "der" }).subarray(-32).toString("hex");
  return { publicKey, signer: async (/** @type {Uint8Array} */ bytes) => sign(null, bytes, key) };
}

const FEED_KEYS = [feedKey(1), feedKey(2)];
const stream = "prices";

/** A stored feed belongs to its endpoint, so its users keep the provider's address of the capture. */
function capturedAddress() {
  const { port } = new URL(node);
  const ports = Object.entries(JSON.parse(process.env.REMUDA_TEST_PORTS));
  const captured = ports.find(([, today]) => today === port);
  return captured ? `http://127.0.0.1:${captured[0]}` : node;
}

/** @param {string} user */
const feedOf = (user) => ({
  endpoint: capturedAddress(),
  stream,
  authorization: async () => `Bearer ${await issueTopicsToken({ secret: process.env.REMUDA_TOPICS_SECRET, user })}`,
});
const actor = feedActor(feedOf("ticker"));

const actions = {
  /** @param {string} user */
  removeFromSet: async (user) => (await tenantSet(owner).removeMember(user)).sort(),

  /** @param {string} user */
  addToSet: (user) => tenantSet(owner).addMember({ user }),

  /** @type {(source: string, tenant: string, document: string) => Promise<void>} */
  async moveToTenant(source, tenant, document) {
    const from = await (await openStream({ ...owner, name: source })).connect();
    const to = await (await tenantSet(owner).get(tenant)).connect();
    await moveDocument({ from, to, document });
    await Promise.all([from.close(), to.close()]);
  },

  /** @type {(name: string, shape: import("../pages/release/large-shapes.js").ShapeName) => ReturnType<typeof summarize>} */
  readLarge: async (name, shape) => summarize(shape, await readDocument(await openStream({ ...owner, name }), shape)),

  /**
   * Appends a record as the owner, and returns the retained texts of its lane.
   * @type {(name: string, payload: string) => Promise<string[]>}
   */
  async appendAndRead(name, payload) {
    const remuda = await (await openStream({ ...owner, name })).connect();
    await (await remuda.append({ lane: "chat", payload })).durable;
    const texts = [];
    for await (const item of remuda.subscribe({ lanes: ["chat"], from: "start" })) {
      if ("record" in item && item.record === "application") texts.push(new TextDecoder().decode(item.payload));
      if (texts.at(-1) === payload) break;
    }
    await remuda.close();
    return texts;
  },

  /** The number of erasure orders of each stream at the provider. It repeats no erasure. */
  countOrders: async () => (await listStreams(owner)).map(({ erasureOrders }) => erasureOrders).sort(),

  /** @param {string} user */
  topicsToken: (user) => issueTopicsToken({ secret: process.env.REMUDA_TOPICS_SECRET, user }),

  tenants: () => listTenants(owner),

  /** @param {string | null} cursor */
  async changes(cursor) {
    const pages = [];
    for await (const page of tenantSet(owner).changes({ cursor, names: () => ["chat", "notes"] })) pages.push(page);
    return { changes: pages.flatMap(({ changes }) => changes), cursor: pages.at(-1)?.cursor ?? cursor };
  },

  createFeed: async () => void (await actor.init({ publisherKey: FEED_KEYS[0].publicKey })),

  rotateFeedKey: async () => void (await actor.rotatePublisherKey(FEED_KEYS[1].publicKey)),

  /**
   * Submits the stored messages that the provider lacks, and signs a new one.
   * @type {(words: string, options?: { submit?: boolean }) => Promise<void>}
   */
  async publish(words, { submit = true } = {}) {
    const { headSequence, currentSigningKeyId: signingKeyId } = await actor.head();
    const key = FEED_KEYS[Number(signingKeyId) - 1];
    const publisher = await feedPublisher({ stream, headSequence, signingKeyId, ...key, storage: { path: "ticker" } });
    for (const stored of publisher.unsubmitted) await actor.publish(stored);
    const signed = await publisher.publish({ kind: "note", payload: new TextEncoder().encode(words) });
    if (submit) await actor.publish(signed);
    await publisher.close();
  },

  /**
   * Each message through `last`, after the id of its signing key. The user's storage folder has the user's name.
   * @type {(user: string, last: string) => Promise<string[]>}
   */
  async readFeed(user, last) {
    const feed = await openFeed({ ...feedOf(user), allowLoopback: true, start: 0n, storage: { path: user } });
    const messages = [];
    for await (const item of feed.items()) {
      if (item.kind === "gap") throw new Error(`The feed lost the messages ${item.first} to ${item.last}.`);
      const words = new TextDecoder().decode(item.payload);
      messages.push(`${item.signingKeyId} ${words}`);
      if (words === last) break;
    }
    await feed.close();
    return messages;
  },
};

/** @typedef {typeof actions} Actions */
console.log(JSON.stringify((await actions[action](...JSON.parse(list))) ?? null));
