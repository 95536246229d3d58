/** A publisher in Node that sells a feed on the development provider's chain. */
import type { FeedPublisher } from "remuda/watchtower";
import { feedPublisher } from "remuda/watchtower";
import type { FeedActor, StreamInit } from "remuda/watchtower/actor";
import { developmentWrap, feedActor } from "remuda/watchtower/actor";
import type { Provider, ProviderOptions } from "./provider.js";

/** Blocks advance only when a test asks. */
export const CHAIN: ProviderOptions = { writer: 0, control: true, more: ["--feed-block-ms", "0"] };
export const STREAM = "prices/€";
export const EPOCH_BLOCKS = 600;
export const SELLER = "11".repeat(20);
export const BUYER = "22".repeat(20);
export const INITIAL_BALANCE = 1_000_000n;

export async function signingKey(): Promise<{ publicKey: string; signer: CryptoKey }> {
  const pair = (await crypto.subtle.generateKey("Ed25519", false, ["sign"])) as CryptoKeyPair;
  const publicKey = Buffer.from(await crypto.subtle.exportKey("raw", pair.publicKey)).toString("hex");
  return { publicKey, signer: pair.privateKey };
}

export async function advance({ url }: Provider, blocks: number): Promise<void> {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ blocks }) };
  const response = await fetch(`${url}/demo/watchtower/advance`, request);
  if (!response.ok) throw new Error(`advance: HTTP ${response.status}`);
}

export class Seller {
  streamSecret = crypto.getRandomValues(new Uint8Array(32));

  private constructor(
    private readonly endpoint: string,
    readonly actor: FeedActor,
    readonly publisher: FeedPublisher,
  ) {}

  /** An epoch costs 1,000 wei and a fee of 25. */
  static async open({ url }: Provider, epochs: number, terms: Partial<StreamInit["paid"]> = {}): Promise<Seller> {
    const key = await signingKey();
    const actor = feedActor({ endpoint: url, stream: STREAM, sender: SELLER });
    const paid = { feePerKeyEpochCby: 1_000n, protocolFeeBps: 250n, publisherTreasury: SELLER, ...terms };
    await actor.init({ publisherKey: key.publicKey, paid });
    const publisher = await feedPublisher({ stream: STREAM, headSequence: 0n, signingKeyId: 1n, ...key });
    const seller = new Seller(url, actor, publisher);
    await seller.register(epochs);
    return seller;
  }

  register(epochs: number, rewrap = false) {
    const { streamSecret, endpoint } = this;
    return this.actor.registerContentKeys({ streamSecret, epochs, rewrap, wrap: developmentWrap(endpoint) });
  }

  key() {
    return this.actor.currentKey(this.streamSecret);
  }

  async publish(text: string) {
    const draft = { kind: "note", payload: new TextEncoder().encode(text), seal: await this.key() };
    return this.actor.publish(await this.publisher.publish(draft));
  }
}
