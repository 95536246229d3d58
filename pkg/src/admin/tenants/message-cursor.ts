/** The cursor of `StreamSet.messages`: a place in the log of changes, and the last handled position of each lane. */
import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { UNKNOWN_PREFIX } from "../../cbqs/messages/position.js";
import { invalid } from "../../common/arguments.js";
import { randomHex } from "../base/keys.js";
import type { StoredStream } from "../state/standing.js";

/** `spec/CHANGES.md` has the format. Release 0.8.0 wrote `m1`. */
const FORMAT = /^(?:m1\.|m2\.([0-9a-f]{16})\.)([0-9a-f]{80})?$/;
const MARK = /^([0-9a-f]{16})([0-9a-f]{64})([0-9a-f]{16})([0-9a-f]{52})([0-9a-f]{16})?([0-9a-f]{52})?$/;
const ID_DIGITS = 16;
/** The key of the mark at which a tenant's other lanes start. No lane has it. */
const START_KEY = "f".repeat(64);

/** How far one lane was handled. */
export interface Mark {
  /** It outlasts a move: the nonce of a named lane, or the first id of another. */
  key: string;
  /** The start of the lane's id at the last read. */
  lane: string;
  position: string;
  /** The start of the stream's id at the last read. */
  stream: string;
  /** The position that a cursor of release 0.8.0 had. No stream has a note of the progress before it. */
  unnoted: string | undefined;
}

export class MessageCursor {
  /** Tells the loop's notes of its progress from those of other loops. */
  readonly reader: string;
  /** Every change before this cursor of `changes()` is handled. */
  log: string | null;
  /** By the start of the id of the tenant's first stream, which outlasts a new name. Then by key. */
  readonly #marks = new Map<string, Map<string, Mark>>();

  constructor(text: unknown) {
    const [head = "", ...marks] = typeof text === "string" ? text.split("_") : [text === null ? "m1." : ""];
    const refuse = (): never => {
      throw invalid("cursor", "the `cursor` of an earlier message of `messages()`, or null", head || text);
    };
    const [, reader, log = null] = FORMAT.exec(head) ?? refuse();
    this.reader = reader ?? randomHex(ID_DIGITS / 2);
    this.log = log;
    for (const mark of marks) {
      const [, tenant = "", key = "", lane = "", position = "", stream, unnoted] = MARK.exec(mark) ?? refuse();
      if (Boolean(stream) !== Boolean(reader)) refuse();
      // The first stream is the earliest one in which the lane may have been read.
      this.#of(tenant).set(key, {
        key,
        lane,
        position,
        stream: stream ?? tenant,
        unnoted: reader ? unnoted : position,
      });
    }
  }

  toString(): string {
    let text = `m2.${this.reader}.${this.log ?? ""}`;
    for (const [tenant, marks] of this.#marks)
      for (const { key, lane, position, stream, unnoted = "" } of marks.values())
        text += `_${tenant}${key}${lane}${position}${stream}${unnoted}`;
    return text;
  }

  /** The position after which a lane without a mark starts. Undefined if it starts with its oldest message. */
  startOf(stream: StoredStream): string | undefined {
    return this.byKey(stream, START_KEY)?.position;
  }

  /** Leaves out the tenant's messages through the one at `position` of `lane`, in every lane. */
  startAfter(stream: StoredStream, lane: string, position: string): void {
    // A copy whose original is unknown has no order among the other lanes' records.
    if (position.startsWith(UNKNOWN_PREFIX)) this.set(stream, lane, lane, position);
    else if (position > (this.startOf(stream) ?? "")) this.set(stream, START_KEY, START_KEY, position);
  }

  /** Undefined for a new lane, and for one that has moved since its last read. */
  byLane(stream: StoredStream, lane: string): Mark | undefined {
    for (const mark of this.#of(tenantOf(stream)).values()) if (lane.startsWith(mark.lane)) return mark;
    return undefined;
  }

  byKey(stream: StoredStream, key: string): Mark | undefined {
    return this.#of(tenantOf(stream)).get(key);
  }

  /** The mark of the lane without a name whose copy `lane` is. */
  byOriginal(stream: StoredStream, lane: string): Mark | undefined {
    const predecessors = stream.state.redirection?.predecessors ?? [];
    const isOriginal = ({ key }: Mark): boolean =>
      predecessors.some((_, at) => laneId(stream.streamId, derivedNonce(predecessors.slice(at + 1), key)) === lane);
    return [...this.#of(tenantOf(stream)).values()].find(isOriginal);
  }

  /** Without a position, the lane is read from its start again. */
  set(stream: StoredStream, key: string, lane: string, position: string | undefined): void {
    const marks = this.#of(tenantOf(stream));
    if (position === undefined) return void marks.delete(key);
    const place = { lane: lane.slice(0, ID_DIGITS), stream: stream.streamId.slice(0, ID_DIGITS) };
    marks.set(key, { key, ...place, position, unnoted: marks.get(key)?.unnoted });
  }

  forget(stream: StoredStream): void {
    this.#marks.delete(tenantOf(stream));
  }

  #of(tenant: string): Map<string, Mark> {
    const marks = this.#marks.get(tenant) ?? new Map<string, Mark>();
    this.#marks.set(tenant, marks);
    return marks;
  }
}

function tenantOf({ streamId, state }: StoredStream): string {
  return (state.redirection?.predecessors[0]?.streamId ?? streamId).slice(0, ID_DIGITS);
}
