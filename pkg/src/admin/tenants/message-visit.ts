/** Reads the new messages of one tenant with the owner's client. */
import { laneId } from "../../access/lineage.js";
import type { Message, Parse, Skipped } from "../../cbqs/message.js";
import { isThrough, recordPosition } from "../../cbqs/position.js";
import type { Remuda } from "../../cbqs/remuda.js";
import { abortable } from "../../common/abort.js";
import { adminError } from "../base/error.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import type { StoredStream } from "../state/standing.js";
import type { StreamAdmin } from "../streams/stream.js";
import type { Mark, MessageCursor } from "./message-cursor.js";

/** Where a message or a skipped record lies. */
export interface TenantLane {
  tenant: string;
  /** The lane's id in the tenant's present stream. */
  lane: string;
  /** Null unless the option `names` lists it. */
  name: string | null;
}

/** A message of `StreamSet.messages`. */
export interface TenantMessage<T> extends Message<T>, TenantLane {
  /** The owner's client of this tenant, for an answer. It is open until the loop goes on. */
  remuda: Remuda;
  /** Store it after handling the message. A loop that starts with it gives the later messages. */
  cursor: string;
}

/** A lane, and the position of its last record by the provider's word. */
export interface LaneHead extends TenantLane {
  position: string;
}

export interface VisitOptions<T> {
  /** Checks each JSON value and gives it its type, as in `Remuda.messages`. */
  parse?: Parse<T>;
  /** Gets each gap, erasure and record that is no message, as in `Remuda.messages`. It may repeat one after a restart. */
  onSkip?(skipped: Skipped & TenantLane): void;
}

export class Visit<T> {
  #client: Remuda | undefined;
  #names: Map<string, string | null> | undefined;

  /** `signal` ends the reads, but not the client. */
  constructor(
    private readonly stream: StoredStream,
    private readonly open: () => Promise<StreamAdmin>,
    private readonly cursor: MessageCursor,
    private readonly options: VisitOptions<T> & { signal: AbortSignal },
  ) {}

  /** The messages after the lane's mark. The mark moves with each one. */
  async *read({ position: through, ...place }: LaneHead): AsyncGenerator<TenantMessage<T>> {
    const { cursor, stream } = this;
    const { parse, onSkip, signal } = this.options;
    const { lane } = place;
    const { key, position: after } = cursor.byLane(stream, lane) ?? (await this.#findMark(lane));
    if (after && isThrough(through, after)) return cursor.set(stream, key, lane, after);
    const remuda = await this.#connect();
    const messages = await remuda.messages(lane, {
      after,
      through,
      signal,
      ...(parse && { parse }),
      ...(onSkip && { onSkip: (skipped: Skipped) => onSkip({ ...skipped, ...place }) }),
    });
    for await (const message of messages) {
      cursor.set(stream, key, lane, recordPosition(message.position));
      yield { ...message, ...place, remuda, cursor: cursor.toString() };
    }
    // An iteration also ends quietly with its client, which the application may have closed.
    signal.throwIfAborted();
    if (remuda.ended) throw remuda.ended;
    cursor.set(stream, key, lane, through);
  }

  /** It first sends the application's unsent answers. */
  async close(): Promise<void> {
    await this.#client?.close();
  }

  async #connect(): Promise<Remuda> {
    this.#client ??= await (await abortable(this.options, this.open)).connect(this.options);
    if (this.#client.session.streamId === this.stream.streamId) return this.#client;
    throw adminError("admin/migrating", `${this.stream.streamId} is being replaced`);
  }

  async #findMark(lane: string): Promise<Pick<Mark, "key"> & { position?: string }> {
    const nonce = await this.#nonceOfName(lane);
    if (nonce) return this.cursor.byKey(this.stream, nonce) ?? { key: nonce };
    return this.cursor.byOriginal(this.stream, lane) ?? { key: lane };
  }

  /** Null for a lane without a name. */
  async #nonceOfName(lane: string): Promise<string | null> {
    if (lane === DEFAULT_LANE) return lane;
    const remuda = await this.#connect();
    this.#names ??= await abortable(this.options, () => listNames(remuda));
    const nonce = this.#names.get(lane);
    if (nonce === undefined) throw adminError("admin/unreachable", `the provider does not list the lane ${lane}`);
    return nonce;
  }
}

async function listNames(remuda: Remuda): Promise<Map<string, string | null>> {
  const names = new Map<string, string | null>();
  // A named lane carries its nonce as its metadata hash.
  for await (const { lane, metadataHash } of remuda.lanes())
    names.set(lane, laneId(remuda.session.streamId, metadataHash) === lane ? metadataHash : null);
  return names;
}
