/** The cursor of `StreamSet.messages`: a place in the log of changes, and the last handled position of each lane. */
import { derivedNonce, laneId } from "../../access/lineage.js";
import { invalid } from "../../common/arguments.js";
import type { StoredStream } from "../state/standing.js";

/** `spec/CHANGES.md` has the format. */
const FORMAT = /^m1\.([0-9a-f]{80})?$/;
const MARK = /^([0-9a-f]{16})([0-9a-f]{64})([0-9a-f]{16})([0-9a-f]{52})$/;
const ID_DIGITS = 16;

/** How far one lane was handled. */
export interface Mark {
  /** It outlasts a move: the nonce of a named lane, or the first id of another. */
  key: string;
  /** The start of the lane's id at the last read. */
  lane: string;
  position: string;
}

export class MessageCursor {
  /** Every change before this cursor of `changes()` is handled. */
  log: string | null;
  /** By the start of the id of the tenant's first stream, which outlasts a new name. Then by key. */
  readonly #marks = new Map<string, Map<string, Mark>>();

  constructor(text: unknown) {
    const [head = "", ...marks] = typeof text === "string" ? text.split("_") : [text === null ? "m1." : ""];
    const refuse = (): never => {
      throw invalid("cursor", "the `cursor` of an earlier message of `messages()`, or null", head || text);
    };
    this.log = (FORMAT.exec(head) ?? refuse())[1] ?? null;
    for (const mark of marks) {
      const [, tenant = "", key = "", lane = "", position = ""] = MARK.exec(mark) ?? refuse();
      this.#of(tenant).set(key, { key, lane, position });
    }
  }

  toString(): string {
    let text = `m1.${this.log ?? ""}`;
    for (const [tenant, marks] of this.#marks)
      for (const { key, lane, position } of marks.values()) text += `_${tenant}${key}${lane}${position}`;
    return text;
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

  set(stream: StoredStream, key: string, lane: string, position: string): void {
    this.#of(tenantOf(stream)).set(key, { key, lane: lane.slice(0, ID_DIGITS), position });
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
