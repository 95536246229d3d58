/** Brings the unsent work of earlier streams to the one that verifiably succeeds them. */

import type { FormerStream, HeldEntry } from "../cbqs/held.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { AccessCache, oldestFirst } from "./cache.js";
import { StoredDocuments } from "./carry-documents.js";
import { carryFiles, streamsWithFiles } from "./carry-files.js";
import { carrySent } from "./carry-sent.js";
import { appendedLanes, formerStream, type LaneOf, successorLane, successorNonce } from "./former-stream.js";
import { derivedNonce, laneId } from "./lineage.js";
import type { Moves } from "./place-map.js";
import type { Settler, Settling, Succession } from "./settler.js";
import type { AccessAnswer, FormerAnswer } from "./types.js";
import { announceHeld } from "./watch-held.js";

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

  /** Carries the edits that a tab on an earlier stream has stored since this client started. */
  async carryEdits(): Promise<void> {
    for (const old of this.#verified) await this.#carryDocuments(old, "editedLanes");
  }

  /** Carries a document whose new lane only its name can give. */
  async carryNamed(nonce: string, derived: string): Promise<void> {
    const { remuda, report } = this.#settling;
    for (const old of this.#verified) {
      const lane = laneId(old.streamId, derivedNonce(old.redirection?.predecessors ?? [], nonce));
      await new StoredDocuments(remuda, old).carry(lane, derived).catch(report);
    }
  }

  async formersOf(entries: HeldEntry[]): Promise<FormerStream[]> {
    const { remuda, answer } = this.#settling;
    const formers: FormerStream[] = [];
    for (const streamId of new Set(entries.map(({ hold }) => hold.streamId))) {
      const old = streamId !== answer.streamId && (await this.#formerAnswer(streamId));
      // An entry's lane is named before the entry is stored, so the names cover those of `entries`.
      if (old) formers.push(await formerStream(remuda, old, answer));
    }
    return formers;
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

  async #carryDocuments(old: AccessAnswer, which: "lanes" | "editedLanes" = "lanes"): Promise<void> {
    const { remuda, answer, report } = this.#settling;
    const documents = new StoredDocuments(remuda, old);
    for (const lane of await documents[which]()) {
      const nonce = await successorNonce(remuda, old, answer, lane);
      if (nonce) await documents.carry(lane, nonce).catch(report);
    }
  }

  /** Throws `client/stream-changed` while the old stream has unsent appends. */
  #drain({ old, moves }: Earlier): Promise<void> {
    const { remuda, answer } = this.#settling;
    const port: Port<"takeOverOutbox" | "countLeft"> = remuda.port;
    return this.#withClient(old, async (source, laneOf) => {
      const sourcePort: Port<"outboxAddress"> = source.port;
      const outbox = await sourcePort.call("outboxAddress", []);
      if (moves) {
        const former = await formerStream(remuda, old, answer);
        const moved = await port.call("takeOverOutbox", [outbox, former, old.movedAppends ?? []]);
        // The tickets of a tab on the old stream can no longer end there.
        if (moved > 0) announceHeld(remuda, old.streamId);
        await carryFiles(source, remuda, laneOf);
      }
      if (moves && !old.isSentCarried) {
        await carrySent(source, remuda, laneOf, moves);
        await this.#note(old, { isSentCarried: true });
      }
      const count = await port.call("countLeft", [outbox]);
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
    const { remuda, answer, openOffline } = this.#settling;
    const source = await openOffline(old);
    try {
      await task(source, await appendedLanes(source, (lane) => successorLane(remuda, old, answer, lane)));
    } finally {
      await source.close();
    }
  }
}
