/**
 * Takes a loop over messages back to the time of a restored backup.
 *
 * A restore undoes the loop's answers, but not the cursor that its application has stored. The loop therefore also notes
 * its progress in each stream, after the answers. A backup has both, so its note says which messages are answered there.
 */
import { prefixesOf } from "../../access/succession/origin.js";
import { isThrough } from "../../cbqs/messages/position.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { nullIfLost } from "../base/error.js";
import { sha256Hex } from "../base/keys.js";
import type { Owner } from "../owner/owner.js";
import { SealedCopies } from "../owner/sealed-copies.js";
import type { StoredStream } from "../state/standing.js";
import type { Mark } from "./message-cursor.js";

const ID_DIGITS = 32;
const POSITION_DIGITS = 52;

/** Where a lane continues in the stream to which it has moved. */
export interface Resumption {
  /** Undefined stands for the lane's start. */
  after: string | undefined;
  /** Whether a restore may have undone the handling of a message. */
  isUndone: boolean;
}

export class ProgressNotes {
  /** `owner` is that of `stream`, and `reader` is the loop's id. */
  constructor(
    private readonly owner: Owner,
    private readonly stream: StoredStream,
    private readonly reader: string,
  ) {}

  /** `handled` has a position by each mark's key. Call it once the answers to those messages are durable. */
  async store(handled: ReadonlyMap<string, string>): Promise<void> {
    const copies = new SealedCopies<string>(this.owner);
    await mapParallel([...handled], SMALL_REQUESTS, async ([key, position]) =>
      copies.store(await this.#id(key), position),
    );
  }

  async resume(mark: Mark): Promise<Resumption> {
    if (!this.#wasRecoveredSince(mark)) return { after: mark.position, isUndone: false };
    const { position, isExact } = await this.#findNoted(mark);
    if (position === undefined || !isThrough(mark.position, position)) return { after: position, isUndone: true };
    return { after: mark.position, isUndone: !isExact };
  }

  #wasRecoveredSince(mark: Mark): boolean {
    const ids = this.#predecessors();
    const first = ids.findIndex((id) => id.startsWith(mark.stream));
    // A restore of an earlier backup has dropped the mark's stream.
    return first < 0 || ids.slice(first).some((id) => this.#wasRecovered(id));
  }

  #predecessors(): string[] {
    return this.stream.state.redirection?.predecessors.map(({ streamId }) => streamId) ?? [];
  }

  #wasRecovered(id: string): boolean {
    const maps = this.stream.state.redirection?.places?.maps ?? [];
    return maps.some(({ streamId, ends }) => streamId === id && ends !== undefined);
  }

  /** The lane's latest note in the replaced streams. Without one, the loop had handled none of their own messages. */
  async #findNoted({ key, unnoted }: Mark): Promise<{ position: string | undefined; isExact: boolean }> {
    const prefixes = prefixesOf(this.stream.streamId, this.stream.state.redirection);
    for (const [generation, id] of [...this.#predecessors().entries()].reverse()) {
      if (!(await this.#hasNotes(id))) {
        const laterRecords = (prefixes[generation + 1] as string).padEnd(POSITION_DIGITS, "0");
        return { position: unnoted && isThrough(laterRecords, unnoted) ? unnoted : laterRecords, isExact: false };
      }
      const [noted] = await new SealedCopies<string>(this.owner.of(id)).find([await this.#id(key)]);
      if (noted) return { position: noted, isExact: true };
    }
    return { position: unnoted, isExact: false };
  }

  /** A migration may have changed the provider or the keys, and a closed stream expires. */
  async #hasNotes(id: string): Promise<boolean> {
    const { stream } = (await this.owner.chain.find(id).catch(nullIfLost)) ?? {};
    if (stream?.owner !== this.owner.directory.address || stream.status === "data-expired") return false;
    return !stream.encrypted || stream.rotationKey === (await this.owner.of(id).publicKeys()).rotationKey;
  }

  async #id(key: string): Promise<string> {
    return (await sha256Hex(`remuda/message-progress/v1\n${this.reader}\n${key}`)).slice(0, ID_DIGITS);
  }
}
