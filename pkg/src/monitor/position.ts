/** A watch's stored position: the last two receipts of its saved recordings, and the key that signed them. */
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import type { Verifier } from "../verify/audit-glue.js";
import { invalid } from "../verify/bytes.js";
import { inStreamOrder, type MonitorState, type Receipt, toReceipt } from "./receipts.js";

const KEY = "position";

interface Identity {
  stream: string;
  subscription: string;
  providerKey: string;
}

export class Position {
  /** A watch resumes after `previous`, so that the provider must show that it still has `latest`. */
  previous: Receipt | undefined;
  latest: Receipt | undefined;

  constructor(
    readonly verifier: Verifier,
    readonly identity: Identity,
    readonly state: MonitorState | undefined,
  ) {}

  async load(): Promise<void> {
    const text = await this.state?.get(KEY);
    if (text === null || text === undefined) return;
    let stored: Identity & { version: number; receipts: string[] };
    try {
      stored = JSON.parse(text);
      if (stored.version !== 1) throw new Error(`it has version ${stored.version}`);
      this.#add(stored.receipts);
    } catch (thrown) {
      throw invalid(`the stored position cannot be read (${thrown}). Restore it, or delete it to start afresh`);
    }
    const { stream, subscription, providerKey } = this.identity;
    if (stored.subscription !== subscription) {
      const other =
        stored.stream === stream ? "other lanes" : `stream ${stored.stream}, but the provider serves ${stream}`;
      throw invalid(`the stored position is for ${other}. Store this watch elsewhere, or delete the position`);
    }
    if (stored.providerKey !== providerKey) {
      const meaning = `The stream's key changed from ${stored.providerKey} to ${providerKey}, which CIP-39 does not allow.`;
      throw new RemudaError({ code: "verify/chain-inconsistent", remedy: "halt", meaning });
    }
  }

  async advance(receipts: readonly string[]): Promise<void> {
    if (receipts.length === 0) return;
    const kept = this.#add(receipts).map(({ bytes }) => bytesToHex(bytes));
    await this.state?.set(KEY, JSON.stringify({ version: 1, ...this.identity, receipts: kept }));
  }

  #add(receipts: readonly string[]): Receipt[] {
    const all = [
      this.previous,
      this.latest,
      ...receipts.map((receipt) => toReceipt(this.verifier, hexToBytes(receipt))),
    ];
    const distinct = new Map(all.flatMap((receipt) => (receipt ? [[receipt.digest, receipt]] : [])));
    const kept = [...distinct.values()].sort(inStreamOrder).slice(-2);
    [this.previous, this.latest] = [kept.at(-2), kept.at(-1)];
    return kept;
  }
}
