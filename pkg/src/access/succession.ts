/** Brings the unsent work of earlier streams to the one that verifiably succeeds them. */

import type { HeldEntry } from "../cbqs/held.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { AccessCache, oldestFirst } from "./cache.js";
import { appendedLanes, carrySent, type LaneOf, movedContent, takeOverOutbox, unsentAppends } from "./carry-appends.js";
import { StoredDocuments } from "./carry-documents.js";
import { carryFiles, streamsWithFiles } from "./carry-files.js";
import { type Content, heldEntries } from "./held-appends.js";
import { derivedNonce, laneId, successorLane, successorNonce } from "./lineage.js";
import { findCopies } from "./migration/copied-appends.js";
import type { Moves } from "./place-map.js";
import type { Settler, Settling, Succession } from "./settler.js";
import type { AccessAnswer, FormerAnswer } from "./types.js";

/** An earlier stream. Without `moves`, the owner has not signed that the current one succeeds it. */
export interface Earlier {
  old: FormerAnswer;
  moves: Moves | null;
}

export class Successor implements Succession {
  readonly #settling: Settling;
  readonly #verified: FormerAnswer[];

  /** `earlier` is oldest first. */
  constructor(
    private readonly settler: Settler,
    private readonly earlier: Earlier[],
  ) {
    this.#settling = settler.settling;
    this.#verified = earlier.filter(({ moves }) => moves).map(({ old }) => old);
  }

  /** Data that cannot be moved is reported and stays. The next start tries again. */
  async takeOver(): Promise<void> {
    const { remuda, answer, cache, report } = this.#settling;
    for (const old of this.#verified) await this.#carryDocuments(old).catch(report);
    const port: Port<"reopenOutbox"> = remuda.port;
    // Another tab may have followed this stream to its successor since this one read the cached answer.
    if (!(await cache.hasLeft(answer.streamId))) await port.call("reopenOutbox", []);
    // A tab that is still on an earlier stream appends to this outbox, but queues its files under that stream.
    const withFiles = await streamsWithFiles(remuda);
    // The latest outbox has the earlier ones' entries already, unless an earlier release has added more since.
    for (const earlier of [...this.earlier].reverse()) {
      const hasWork = !earlier.old.isDrained || withFiles.includes(earlier.old.streamId);
      if (hasWork && !remuda.ended) await this.#drain(earlier).catch(report);
    }
  }

  async carryRows(): Promise<void> {
    for (const old of this.#verified) {
      await this.#carryDocuments(old);
      await this.#withClient(old, (source, laneOf) => carryFiles(source, this.#settling.remuda, laneOf));
    }
  }

  /** Carries a document whose new lane only its name can give. */
  async carryNamed(nonce: string, derived: string): Promise<void> {
    const { remuda, report } = this.#settling;
    for (const old of this.#verified) {
      const lane = laneId(old.streamId, derivedNonce(old.redirection?.predecessors ?? [], nonce));
      await new StoredDocuments(remuda, old).carry(lane, derived).catch(report);
    }
  }

  async open(entries: HeldEntry[]): Promise<Map<bigint, Content>> {
    const contents = new Map<bigint, Content>();
    for (const streamId of new Set(entries.map(({ hold }) => hold.streamId))) {
      const old = streamId !== this.#settling.answer.streamId && (await this.#formerAnswer(streamId));
      if (!old) continue;
      // An entry's lane is named before the entry is stored, so `laneOf` knows those of `entries`.
      await this.#withClient(old, async (source, laneOf) => {
        for (const held of await heldEntries(source))
          if (held.hold.streamId === streamId) contents.set(held.entry, movedContent(held, laneOf));
      });
    }
    return contents;
  }

  /** A client of another endpoint may have verified the succession, and taken the outbox over. */
  async #formerAnswer(streamId: string): Promise<AccessAnswer | undefined> {
    const isWanted = (old: AccessAnswer): boolean => old.streamId === streamId;
    const own = this.#verified.find(isWanted);
    if (own) return own;
    for (const cache of await AccessCache.all(this.#settling.remuda.session.store)) {
      const found = oldestFirst(await cache.get("previous")).find(isWanted);
      if (found) return found;
    }
    return undefined;
  }

  async #carryDocuments(old: AccessAnswer): Promise<void> {
    const { remuda, answer, report } = this.#settling;
    const documents = new StoredDocuments(remuda, old);
    for (const lane of await documents.lanes()) {
      const nonce = successorNonce(old, answer, lane);
      if (nonce) await documents.carry(lane, nonce).catch(report);
    }
  }

  /** Throws `client/stream-changed` while the old stream has unsent appends. */
  #drain({ old, moves }: Earlier): Promise<void> {
    const { remuda } = this.#settling;
    return this.#withClient(old, async (source, laneOf) => {
      if (moves) {
        await takeOverOutbox(source, remuda, laneOf, await findCopies(remuda, old));
        await carryFiles(source, remuda, laneOf);
      }
      if (moves && !old.isSentCarried) {
        await carrySent(source, remuda, laneOf, moves);
        await this.#note(old, { isSentCarried: true });
      }
      // The author of an append that failed for a reason of its own has been told.
      const left = (await unsentAppends(source)).filter(
        (it) => !it.failure || hasCode(it.failure, ["provider/stream-*"]),
      );
      const count = left.length + (moves ? 0 : (await heldEntries(source)).length);
      if (count > 0) throw RemudaError.client("client/stream-changed", `${count} appends were not moved`);
      const hasPages = (await this.settler.pages()).some(({ row }) => row.streamId === old.streamId);
      if (!hasPages && !old.isDrained) await this.#note(old, { isDrained: true });
    });
  }

  /** Stores progress. It reads the answers again, because another tab may have added one. */
  async #note({ streamId }: FormerAnswer, progress: Partial<FormerAnswer>): Promise<void> {
    const { cache } = this.#settling;
    const previous = await cache.get("previous");
    for (const old of oldestFirst(previous)) if (old.streamId === streamId) Object.assign(old, progress);
    if (previous) await cache.put("previous", previous);
  }

  async #withClient(old: AccessAnswer, task: (source: Remuda, laneOf: LaneOf) => Promise<void>): Promise<void> {
    const { answer, openOffline } = this.#settling;
    const source = await openOffline(old);
    try {
      await task(source, await appendedLanes(source, (lane) => successorLane(old, answer, lane)));
    } finally {
      await source.close();
    }
  }
}
