/** Remembers enough of each entry of a file to name the one that a comparison finds. */

import { derivedNonce, laneId } from "../../access/succession/lineage.js";
import { companionOf, isCompanion } from "../../common/companion.js";
import { bytesToHex } from "../../common/hex.js";
import { keccak256 } from "../../common/keccak.js";
import { CompanionLanes } from "./changes.js";
import type { Content } from "./content.js";
import type { RecordEvent } from "./events.js";
import { copyOf, type Header, utf8 } from "./format.js";
import { idIn, type LaneNames, shownLane } from "./lane-names.js";
import { quoted, quotedName } from "./names.js";
import { present, time } from "./words.js";

const DEFAULT_LANE = "0".repeat(64);

/** One record. A packed one has several entries. */
interface Row {
  firstNumber: number;
  lane: string;
  author: string | null;
  atMs: number;
  excerpts: string[];
  /** Only for a packed record. */
  digests: string[] | undefined;
}

export class Catalog {
  readonly #rows: Row[] = [];
  #entries = 0;

  constructor(
    readonly header: Header,
    private readonly names: LaneNames,
  ) {}

  get entries(): number {
    return this.#entries;
  }

  add({ lane, signer, committedAtMs }: RecordEvent, contents: Content[]): void {
    const excerpts = contents.map(({ kind, text }) => (kind === "binary" || !text ? "" : quoted(text)));
    const digests = contents.length > 1 ? contents.map(({ text }) => bytesToHex(keccak256(utf8(text)))) : undefined;
    this.#rows.push({
      firstNumber: this.#entries + 1,
      lane,
      author: signer.author,
      atMs: committedAtMs,
      excerpts,
      digests,
    });
    this.#entries += contents.length;
  }

  /** Describes the first entry of a record that its rival in the `other` file does not have. */
  describe(index: number, other: Catalog | undefined, rival: number | null): { number: number; text: string } {
    const { firstNumber, lane, author, atMs, excerpts, digests = [] } = this.#rows[index] as Row;
    const theirs = other && rival !== null ? other.#rows[rival]?.digests : undefined;
    const part = Math.max(
      0,
      digests.findIndex((digest, at) => digest !== theirs?.[at]),
    );
    const companions = new CompanionLanes(this.header, [...this.names.keys(), ...this.#lanes()]);
    const id = companions.laneOf(lane);
    const named = this.names.get(id);
    const facts = present(
      excerpts[part],
      `${isCompanion(lane) ? "a change of a message " : ""}in ${named ? shownLane(named) : id}`,
      author !== null && `by ${quotedName(author)}`,
      `stored ${time(atMs)}`,
    );
    return { number: firstNumber + part, text: facts.join(", ") };
  }

  /** The numbers of a record's entries. */
  numbersOf(index: number): number[] {
    const { firstNumber, excerpts } = this.#rows[index] as Row;
    return excerpts.map((_, part) => firstNumber + part);
  }

  /** The ids that this file's lanes have in a copy, as far as they can be derived. `erased` are lanes with an order there. */
  async lanesIn(copy: Catalog, erased: string[]): Promise<Record<string, string>> {
    const lanes = { [DEFAULT_LANE]: DEFAULT_LANE };
    const predecessors = copyOf(copy.header)?.predecessors ?? [];
    const later = predecessors.slice(predecessors.findIndex(({ streamId }) => streamId === this.header.streamId) + 1);
    const existing = new Set([...copy.#lanes(), ...erased]);
    for (const lane of this.#lanes()) {
      // A lane with a name does not derive from its earlier id.
      const derived = laneId(copy.header.streamId, derivedNonce(later, lane));
      if (existing.has(derived)) lanes[lane] = derived;
    }
    for (const named of [...this.names.values(), ...copy.names.values()])
      lanes[await idIn(this.header, named)] = await idIn(copy.header, named);
    for (const [from, to] of Object.entries(lanes)) lanes[companionOf(from)] = companionOf(to);
    return lanes;
  }

  #lanes(): Set<string> {
    return new Set(this.header.lanes === "all" ? this.#rows.map(({ lane }) => lane) : this.header.lanes);
  }
}
