/** Reads the new messages of one tenant with the owner's client. */
import { laneId } from "../../access/succession/lineage.js";
import type { Message, Parse, Skipped } from "../../cbqs/messages/message.js";
import { isThrough, recordPosition } from "../../cbqs/messages/position.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { GapItem } from "../../cbqs/types.js";
import { abortable } from "../../common/abort.js";
import { adminError } from "../base/error.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import type { StoredStream } from "../state/standing.js";
import type { StreamAdmin } from "../streams/stream.js";
import type { Mark, MessageCursor } from "./message-cursor.js";
import type { ProgressNotes } from "./message-progress.js";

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
  /**
   * Gets each gap, erasure and record that is no message, as in `Remuda.messages`. It may repeat one after a restart.
   * A lane also gets a gap if a restore may have undone the handling of its messages.
   */
  onSkip?(skipped: Skipped & TenantLane): void;
}

/** The tenant's side of a visit. */
export interface Visited {
  stream: StoredStream;
  open(): Promise<StreamAdmin>;
  notes: ProgressNotes;
  /** Gets the position through which the application has handled a lane, by the key of its mark. */
  handled: Map<string, string>;
}

/** It precedes every record of a recovered stream. */
const RESTORE_GAP: GapItem = {
  kind: "gap",
  item: 0n,
  after: null,
  before: { brokerEpoch: null, sequence: 0n },
  assurance: "none",
};

export class Visit<T> {
  #client: Remuda | undefined;
  #names: Map<string, string | null> | undefined;

  /** `signal` ends the reads, but not the client. */
  constructor(
    private readonly tenant: Visited,
    private readonly cursor: MessageCursor,
    private readonly options: VisitOptions<T> & { signal: AbortSignal },
  ) {}

  /** The messages after the lane's mark. The mark moves with each one. */
  async *read({ position: through, ...place }: LaneHead): AsyncGenerator<TenantMessage<T>> {
    const { cursor } = this;
    const { stream, handled } = this.tenant;
    const { parse, onSkip, signal } = this.options;
    const { lane } = place;
    const { key, position } = cursor.byLane(stream, lane) ?? (await this.#enter(place));
    const start = cursor.startOf(stream);
    const after = position && !(start && isThrough(position, start)) ? position : start;
    if (position) handled.set(key, position);
    if (after && isThrough(through, after)) return;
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
      // The application may also leave the loop because it has failed.
      handled.set(key, recordPosition(message.position));
    }
    // An iteration also ends quietly with its client, which the application may have closed.
    signal.throwIfAborted();
    if (remuda.ended) throw remuda.ended;
    cursor.set(stream, key, lane, through);
    handled.set(key, through);
  }

  /** It first sends the application's unsent answers. */
  async close(): Promise<void> {
    await this.#client?.close();
  }

  async #connect(): Promise<Remuda> {
    this.#client ??= await (await abortable(this.options, this.tenant.open)).connect(this.options);
    const { streamId } = this.tenant.stream;
    if (this.#client.session.streamId === streamId) return this.#client;
    throw adminError("admin/migrating", `${streamId} is being replaced`);
  }

  /** The first read of a lane in this stream. */
  async #enter(place: TenantLane): Promise<Pick<Mark, "key"> & { position?: string | undefined }> {
    const { stream, notes } = this.tenant;
    const nonce = await this.#nonceOfName(place.lane);
    const mark = nonce ? this.cursor.byKey(stream, nonce) : this.cursor.byOriginal(stream, place.lane);
    if (!mark) return { key: nonce ?? place.lane };
    const { after, isUndone } = await abortable(this.options, () => notes.resume(mark));
    if (isUndone) this.options.onSkip?.({ reason: "gap", item: structuredClone(RESTORE_GAP), positions: [], ...place });
    this.cursor.set(stream, mark.key, place.lane, after);
    return { key: mark.key, position: after };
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
