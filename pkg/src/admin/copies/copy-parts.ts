/** Splits the edits of documents again, for a target that takes smaller records than its source. */
import { substituteId } from "../../access/succession/place-map.js";
import type { StoreClient } from "../../cbqs/page/store/client.js";
import { decode, encode, PART, PART_BYTES, split, UPDATE } from "../../documents/message.js";

/** The header of a part, an author's signature, and the tag of an encrypted payload. */
const PART_OVERHEAD_BYTES = 13 + 84 + 16;

/** The result depends only on a record and on the two limits, so an interrupted copy can continue. */
export class Splitter {
  /** The most bytes of an update in one record of the target. */
  readonly partBytes: number;
  /** The parts of an update share their count, so every part becomes this many, whatever its size. */
  readonly #factor: number;
  readonly #isSmaller: boolean;
  readonly #documents = new Map<string, Promise<boolean>>();
  #due: ReturnType<StoreClient["dueLanes"]> | undefined;

  /** `from` and `to` are the `maxMessageBytes` of the two streams. */
  constructor(
    private readonly source: Pick<StoreClient, "heads" | "dueLanes">,
    from: number,
    to: number,
  ) {
    this.partBytes = Math.max(1, Math.min(PART_BYTES, to - PART_OVERHEAD_BYTES));
    this.#factor = Math.ceil(Math.min(PART_BYTES, from) / this.partBytes);
    this.#isSmaller = to < from;
  }

  /** The records that stand for one of `lane`. The last has the original's id. Only a document's edits change. */
  async records<T extends { payload: Uint8Array; messageId?: string }>(lane: string, record: T): Promise<T[]> {
    const { payload, messageId } = record;
    const payloads = this.payloads(payload, Number.parseInt(messageId?.slice(0, 8) ?? "0", 16));
    if (payloads.length === 1 || !(await this.#isDocument(lane))) return [record];
    return payloads.map((payload, index) => ({
      ...record,
      payload,
      ...(messageId && index < payloads.length - 1 && { messageId: substituteId(messageId, `part ${index}`) }),
    }));
  }

  /** Splits a payload of a document. The parts of a whole update get the number `id`. */
  payloads(payload: Uint8Array, id: number): Uint8Array[] {
    const message = this.#isSmaller ? decode(payload) : null;
    if (message?.kind === UPDATE) return split(message.bytes, this.partBytes, id);
    if (message?.kind !== PART) return [payload];
    const [factor, { bytes }, [update = 0, index = 0, count = 0]] = [this.#factor, message, message.numbers];
    const size = Math.ceil(bytes.length / factor);
    return Array.from({ length: factor }, (_, at) =>
      encode(PART, [update, index * factor + at, count * factor], bytes.subarray(at * size, (at + 1) * size)),
    );
  }

  /** If the provider denies a document, the target refuses its large record, and the copy fails. */
  #isDocument(lane: string): Promise<boolean> {
    const ask = async (): Promise<boolean> => {
      this.#due ??= this.source.dueLanes();
      const [due, { lanes }] = await Promise.all([this.#due, this.source.heads({ lanes: [lane] })]);
      return due.lanes.some((head) => head.lane === lane) || Boolean(lanes[0]?.snapshot);
    };
    const answer = this.#documents.get(lane) ?? ask();
    this.#documents.set(lane, answer);
    return answer;
  }
}
