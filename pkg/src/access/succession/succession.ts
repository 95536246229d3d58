/** Brings the unsent work of earlier streams to the one that verifiably succeeds them. */

import type { FormerStream, HeldEntry } from "../../cbqs/held.js";
import type { Port } from "../../cbqs/page/port.js";
import { RemudaError } from "../../common/error.js";
import { RowStore } from "../../documents/row-store.js";
import {
  carryDocument,
  carryDocuments,
  carryWork,
  type DocumentMove,
  inCurrentLanes,
  type Move,
  type NewLane,
  streamsWithFiles,
} from "../../unsent/carry.js";
import type { ListedWork } from "../../unsent/index.js";
import { AccessCache, oldestFirst } from "../cache.js";
import type { Settler, Settling, Succession } from "../membership/settler.js";
import { announceHeld } from "../membership/watch-held.js";
import type { AccessAnswer, FormerAnswer } from "../types.js";
import { carrySent } from "./carry-sent.js";
import { appendedLanes, formerStream, successorLane, successorNonce } from "./former-stream.js";
import { DERIVED, derivedNonce, laneId } from "./lineage.js";
import type { Moves } from "./place-map.js";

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
    for (const old of this.#verified) await carryDocuments(this.#documentMove(old)).catch(report);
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

  renameLanes(work: ListedWork[]): Promise<unknown> {
    return inCurrentLanes(this.#settling.remuda, work);
  }

  async carryReleased(): Promise<void> {
    for (const old of [...this.#verified].reverse()) await this.#withMove(old, carryWork);
  }

  /** Carries the edits that a tab on an earlier stream has stored since this client started. */
  async carryEdits(): Promise<void> {
    for (const old of this.#verified) await carryDocuments(this.#documentMove(old), true);
  }

  /** Carries a document whose new lane only its name can give. */
  async carryNamed(nonce: string, derived: string): Promise<void> {
    for (const old of this.#verified) {
      const lane = laneId(old.streamId, derivedNonce(old.redirection?.predecessors ?? [], nonce));
      await carryDocument(this.#documentMove(old), lane, this.#newLane(derived)).catch(this.#settling.report);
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

  #newLane(nonce: string): NewLane {
    return { lane: laneId(this.#settling.answer.streamId, nonce), laneNonce: DERIVED + nonce };
  }

  #documentMove(old: AccessAnswer): DocumentMove {
    const { remuda, answer, report } = this.#settling;
    const documents = RowStore.confirmed(
      remuda,
      `${old.context}:${old.streamId}`,
      Boolean(old.dataKeys ?? old.keyGrant),
    );
    const newLane = async (lane: string): Promise<NewLane | undefined> => {
      const nonce = await successorNonce(remuda, old, answer, lane);
      return nonce ? this.#newLane(nonce) : undefined;
    };
    return { remuda, documents, newLane, report };
  }

  /** Throws `client/stream-changed` while the old stream has unsent appends. */
  #drain({ old, moves }: Earlier): Promise<void> {
    const { remuda } = this.#settling;
    const port: Port<"countLeft"> = remuda.port;
    return this.#withMove(old, async (move) => {
      const { source, laneOf } = move;
      if (moves) await carryWork(move);
      if (moves && !old.isSentCarried) {
        await carrySent(source, remuda, laneOf, moves);
        await this.#note(old, { isSentCarried: true });
      }
      const sourcePort: Port<"outboxAddress"> = source.port;
      const outbox = await sourcePort.call("outboxAddress", []);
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

  async #withMove(old: FormerAnswer, task: (move: Move) => Promise<void>): Promise<void> {
    const { remuda, answer, openOffline } = this.#settling;
    const source = await openOffline(old);
    try {
      await task({
        ...this.#documentMove(old),
        source,
        former: () => formerStream(remuda, old, answer),
        movedAppends: old.movedAppends ?? [],
        laneOf: await appendedLanes(source, (lane) => successorLane(remuda, old, answer, lane)),
        // The tickets of a tab on the old stream can no longer end there.
        onAppendsMoved: () => announceHeld(remuda, old.streamId),
      });
    } finally {
      await source.close();
    }
  }
}
