/**
 * Remembers the records that a copy has sent, also in an earlier run, so that it can check their copies without reading the source again.
 * It stores runs of places, and one digest for each block of records.
 */
import type { Place } from "../../cbqs/snapshots.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex } from "../../common/hex.js";
import { adminError } from "../base/error.js";

/** The source of a copied record. */
export interface Origin extends Place {
  /** Marks every part of a split record but its last. */
  isLeading?: boolean | undefined;
  erasedAtMs?: bigint | undefined;
}

/** Records with consecutive places, or records whose originals have expired. */
interface Run {
  first: Origin | null;
  count: number;
}

const BLOCK_RECORDS = 1_024;
const BLOCK_BYTES = 1 << 20;

export class SentRecords {
  readonly #runs: Run[] = [];
  readonly #sent = new Blocks();
  readonly #read = new Blocks();
  readonly #origins = this.#eachOrigin();

  /** `origin` is null for a record that has expired from the source. */
  async add(origin: Origin | null, lane: string, payload: Uint8Array): Promise<void> {
    const run = this.#runs.at(-1);
    if (run && continues(run, origin)) run.count += 1;
    else this.#runs.push({ first: origin, count: 1 });
    await this.#sent.add(lane, payload);
  }

  /** Takes the next copy, and returns its origin. Only {@link requireAll} shows that the copy is right. */
  async take(lane: string, payload: Uint8Array | null): Promise<Origin | null> {
    const { done, value } = this.#origins.next();
    if (done || !payload) throw adminError("admin/migration-mismatch", `record ${this.#read.count + 1}`);
    await this.#read.add(lane, payload);
    return value;
  }

  /** Throws unless the copies were exactly the sent records, in their order. */
  async requireAll(): Promise<void> {
    const { count } = this.#read;
    if (count < this.#sent.count) throw adminError("admin/migration-mismatch", `record ${count + 1} is missing`);
    const [sent, read] = await Promise.all([this.#sent.finish(), this.#read.finish()]);
    if (sent.join() !== read.join()) throw adminError("admin/migration-mismatch", "a record has other content");
  }

  *#eachOrigin(): Generator<Origin | null, void> {
    for (const { first, count } of this.#runs)
      for (let at = 0; at < count; at++) yield first && { ...first, sequence: first.sequence + BigInt(at) };
  }
}

function continues({ first, count }: Run, next: Origin | null): boolean {
  if (!first || !next) return first === next;
  const isPlain = [first, next].every(({ isLeading, erasedAtMs }) => !isLeading && erasedAtMs === undefined);
  return isPlain && first.brokerEpoch === next.brokerEpoch && first.sequence + BigInt(count) === next.sequence;
}

/** The digests of a sequence of records. */
class Blocks {
  count = 0;
  readonly #digests: string[] = [];
  #headers: string[] = [];
  #payloads: Uint8Array[] = [];
  #bytes = 0;

  async add(lane: string, payload: Uint8Array): Promise<void> {
    this.count += 1;
    this.#headers.push(`${lane} ${payload.length}`);
    this.#payloads.push(payload);
    this.#bytes += payload.length;
    if (this.#payloads.length === BLOCK_RECORDS || this.#bytes >= BLOCK_BYTES) await this.#endBlock();
  }

  async finish(): Promise<string[]> {
    await this.#endBlock();
    return this.#digests;
  }

  /** Several lanes may add at once, so the block is taken and numbered before the wait. */
  async #endBlock(): Promise<void> {
    const block = concatenate([new TextEncoder().encode(`${this.#headers}\n`), ...this.#payloads]);
    const index = this.#digests.push("") - 1;
    this.#headers = [];
    this.#payloads = [];
    this.#bytes = 0;
    this.#digests[index] = bytesToHex(new Uint8Array(await crypto.subtle.digest("SHA-256", block)));
  }
}
