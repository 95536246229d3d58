/** Blocks about feeds, broadcasts and topics. */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import type { Publisher, Subscriber } from "remuda/bps";
import { ownerOf } from "remuda/bps";
import type { Topics } from "remuda/streaming";
import { topicOf } from "remuda/streaming";
import { opened } from "./place.js";
import type { Reader } from "./reader.js";
import { ask, last, text, utf8 } from "./reader.js";

/** `personal_sign` of a wallet: `r || s || v` over the message behind its prefix. */
function wallet(secretKey: Uint8Array) {
  return async (message: Uint8Array): Promise<Uint8Array> => {
    const digest = keccak_256(Uint8Array.from([...utf8(`\x19Ethereum Signed Message:\n${message.length}`), ...message]));
    const [recovery = 0, ...signature] = secp256k1.sign(digest, secretKey, { prehash: false, format: "recovered" });
    return Uint8Array.from([...signature, 27 + recovery]);
  };
}

async function reached(source: EventTarget & { status: { state: string } }, state: string): Promise<void> {
  while (source.status.state !== state) await new Promise((resolve) => source.addEventListener("status", resolve, { once: true }));
}

export const sources = {
  async feeds(reader: Reader) {
    type Entry = Record<"signingKeyId" | "effectiveSequence", string> & { pubkey: string };
    const { schedule } = await ask<{ schedule: Entry[] }>("/demo/watchtower");
    const keys = schedule.map(({ pubkey, ...rest }) => ({ pubkey, signingKeyId: BigInt(rest.signingKeyId), effectiveSequence: BigInt(rest.effectiveSequence) }));
    reader.supply({ schedule: keys, contentKey: () => null, show: () => undefined, lastItemDone: 0n, signal: new AbortController().signal });
    await ask("/demo/watchtower/publish", { kind: "note", text: "not wanted" });
    await ask("/demo/watchtower/publish", { kind: "price", text: "42" });
    reader.run("docs-watchtower-1");
    await reader.called("log", (_, kind, payload) => kind === "price" && text(payload) === "42");
  },

  async broadcasts(reader: Reader) {
    const { broker } = await ask<{ broker: string }>("/demo/bps");
    const secretKey = secp256k1.utils.randomSecretKey();
    reader.supply({ broker, topic: "52656d756461".padEnd(64, "0"), owner: await ownerOf(secretKey), wallet: wallet(secretKey) });
    reader.run("docs-bps-1");
    while (opened.length < 2) await new Promise((resolve) => setTimeout(resolve, 20));
    const [subscriber, publisher] = opened as [Subscriber, Publisher];
    // What is published before both are open nobody may hear.
    await Promise.all([reached(subscriber, "open"), reached(publisher, "open")]);
    await publisher.publish(utf8("heard"));
    await reader.called("log", (_, __, payload) => text(payload) === "heard");
  },

  async mls(reader: Reader) {
    reader.supply({ show: reader.noted("show") });
    await reader.runs("docs-mls-2");
    await reader.called("show", (shown) => shown === "hello");
    reader.ran.push("docs-mls-1");
  },

  async topics(reader: Reader) {
    const [installation, inbox] = ["11".repeat(32), "22".repeat(32)];
    const state = crypto.getRandomValues(new Uint8Array(16));
    const group = topicOf("group", state);
    reader.supply({ installation, inbox, group, show: reader.noted("show") });
    reader.run("docs-streaming-2");
    while (opened.length < 1) await new Promise((resolve) => setTimeout(resolve, 20));
    const topics = last<Topics>();
    await topics.createGroup(group, { state });
    reader.supply({ topics });
    await reader.runs("docs-streaming-3");
    await reader.called("show", (from, content) => from === group && text(content) === "hello");
    // Its worker ran with it.
    reader.ran.push("docs-streaming-1");
  },
};
