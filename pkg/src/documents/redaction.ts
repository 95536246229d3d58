/**
 * Removes deleted content from Yjs updates, as Yjs does when it collects garbage. The ids stay, so the document is the same.
 * It needs no Yjs, which `remuda/admin` must load without.
 */
import { concatenate } from "../common/concatenate.js";
import { firstAfter, IdSet } from "./id-set.js";
import {
  HAS_ORIGIN,
  HAS_RIGHT,
  type Id,
  KIND,
  numbers,
  readUpdate,
  type Struct,
  type Update,
  writeUpdate,
} from "./structs.js";
import { MARK_CLIENT } from "./update-rules.js";

export class Redaction {
  readonly #ids: IdSet;
  /** Each client's structs, sorted by their first clock and by their last. */
  readonly #structs = new Map<number, Struct[]>();
  readonly #parsed = new Map<Uint8Array, Update>();
  readonly #isInDeleted = new Map<Struct, boolean>();

  /** `updates` are those of the whole document. Readers refuse one that cannot be read, so it deletes nothing. */
  constructor(updates: Uint8Array[]) {
    for (const bytes of updates) {
      const update = readUpdate(bytes);
      if (update) this.#parsed.set(bytes, update);
    }
    this.#ids = new IdSet([...this.#parsed.keys()]);
    const all = [...this.#parsed.values()].flatMap(({ structs }) => structs);
    for (const struct of all.sort((one, other) => one.from - other.from)) {
      const known = this.#structs.get(struct.client) ?? [];
      this.#structs.set(struct.client, known);
      if (struct.to > (known.at(-1)?.to ?? 0)) known.push(struct);
    }
  }

  /** Takes one of the constructor's updates. Returns that very array if it has no deleted content. */
  apply(bytes: Uint8Array): Uint8Array {
    const update = this.#parsed.get(bytes);
    // The application has asked with `gc: false` that the document keeps its deleted content.
    if (!update || this.#structs.has(MARK_CLIENT)) return bytes;
    const structs = update.structs.flatMap((struct) => this.#redact(struct));
    const isSame = structs.every((struct, index) => struct === update.structs[index]);
    return isSame ? bytes : writeUpdate({ ...update, structs });
  }

  #redact(struct: Struct): Struct[] {
    const { client, from, to, kind } = struct;
    if (kind === KIND.gc) return [struct];
    if (this.#liesInDeleted(struct))
      return [{ client, from, to, kind: KIND.gc, flags: 0, content: numbers(to - from) }];
    const deleted = kind === KIND.deleted ? [] : this.#ids.deletedWithin(client, from, to);
    if (deleted.length === 0) return [struct];
    const slice = slicer(struct);
    const pieces: Struct[] = [];
    let clock = from;
    for (const range of deleted) {
      if (clock < range.from) pieces.push(piece(struct, clock, range.from, kind, slice(clock, range.from)));
      pieces.push(piece(struct, range.from, range.to, KIND.deleted, numbers(range.to - range.from)));
      clock = range.to;
    }
    if (clock < to) pieces.push(piece(struct, clock, to, kind, slice(clock, to)));
    return pieces;
  }

  /** No update lists content that was added to a type while another member deleted that type. A struct shares its neighbour's parent. */
  #liesInDeleted(start: Struct): boolean {
    const path: Struct[] = [];
    let answer = false;
    for (
      let struct: Struct | undefined = start;
      struct;
      struct = this.#find(struct.origin ?? struct.right ?? struct.parent)
    ) {
      const known = this.#isInDeleted.get(struct);
      const { parent } = struct;
      const hasDeletedParent =
        parent && this.#ids.deletedWithin(parent.client, parent.clock, parent.clock + 1).length > 0;
      answer = known ?? (struct.kind === KIND.gc || Boolean(hasDeletedParent));
      if (known !== undefined) break;
      // This also ends a cycle.
      this.#isInDeleted.set(struct, answer);
      path.push(struct);
      if (answer) break;
    }
    for (const struct of path) this.#isInDeleted.set(struct, answer);
    return answer;
  }

  #find(id: Id | undefined): Struct | undefined {
    if (!id) return undefined;
    const structs = this.#structs.get(id.client) ?? [];
    const struct = structs[firstAfter(structs, id.clock)];
    return struct && struct.from <= id.clock ? struct : undefined;
  }
}

/** A part of `struct`. Each part but the first follows the one before it. */
function piece(struct: Struct, from: number, to: number, kind: number, content: Uint8Array): Struct {
  if (from === struct.from) return { ...struct, to, kind, content };
  const { client, right } = struct;
  const position = numbers(client, from - 1, ...(right ? [right.client, right.clock] : []));
  return { client, from, to, kind, flags: HAS_ORIGIN | (right ? HAS_RIGHT : 0), position, content };
}

/** Returns the function that encodes the content between two clocks. Only a text or a list of values has several clocks. */
function slicer({ kind, content, elements = [], from: first }: Struct): (from: number, to: number) => Uint8Array {
  if (kind !== KIND.string)
    return (from, to) => concatenate([numbers(to - from), ...elements.slice(from - first, to - first)]);
  const afterLength = content.findIndex((byte) => byte < 128) + 1;
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(content.subarray(afterLength));
  return (from, to) => {
    // Half of a surrogate pair becomes U+FFFD, as it does in Yjs.
    const utf8 = new TextEncoder().encode(text.slice(from - first, to - first));
    return concatenate([numbers(utf8.length), utf8]);
  };
}
