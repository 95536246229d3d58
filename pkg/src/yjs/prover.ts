/**
 * Proves that the provider's index left out no batch of a document.
 *
 * A document that is far behind takes its batches from the index, which is quick and unsigned.
 * The prover then replays that stretch of the stream through range reads, and adds any update that the document lacks.
 */

import { replay } from "../cbqs/store/replay.js";
import type { FollowedEvent, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { type Entry, Joiner, PART } from "../documents/message.js";
import { authorProblem } from "./author-problem.js";
import type { Document } from "./document.js";
import type { Hub } from "./hub.js";
import { updateEntry } from "./replica.js";
import { Alarm, serialized } from "./scheduling.js";
import { contains, hasOrphans, isUpdate } from "./updates.js";

/** The batches that one connection replays unasked. That is about 2.5 MB for one document. */
const BUDGET = 5_000;
/** Each lane adds a proof to every checkpoint. */
const MAX_LANES = 32;
/** Documents that open within this time share a replay. */
const DELAY_MS = 1_000;

/** One document's part of a replay. */
interface Part {
  document: Document;
  through: PlaceKey;
  rollbacks: number;
  assumptions: number;
  joiner: Joiner;
}

const startOf = ({ replica }: Document): PlaceKey => replica.unproven?.after?.place ?? "";

/** Lives as long as one connection. */
export class Prover {
  #budget = BUDGET;
  readonly #alarm: Alarm;

  constructor(
    private readonly hub: Hub,
    private readonly signal: AbortSignal,
  ) {
    this.#alarm = new Alarm(signal, this.#run);
    for (const { history } of hub.documents) history.proofError = null;
  }

  /** Starts a replay soon, if a document needs one. */
  wake(delayMs = DELAY_MS): void {
    this.#alarm.within(delayMs);
  }

  #wantsProof = ({ replica, history, observer, isAttached }: Document): boolean =>
    Boolean(replica.unproven && isAttached && !history.proofError && observer) &&
    (history.proofWaiters > 0 || this.#budget > 0);

  readonly #run = serialized(async () => {
    const due = [...this.hub.documents].filter((document) => document.history.synced && this.#wantsProof(document));
    const asked = due.filter(({ history }) => history.proofWaiters > 0);
    const documents = (asked.length > 0 ? asked : due).slice(0, MAX_LANES);
    if (documents.length === 0 || this.signal.aborted) return;
    try {
      await this.#replay(documents.sort((one, other) => (startOf(one) < startOf(other) ? -1 : 1)));
    } catch (thrown) {
      if (this.signal.aborted) return;
      const error = RemudaError.from(thrown);
      for (const document of documents) {
        document.history.proofError = error;
        if (error.code !== "client/no-range-reads") document.report(error);
      }
    }
    for (const document of documents.filter(({ isAttached }) => isAttached)) {
      document.replica.compact();
      document.showVerified([]);
    }
    this.wake();
  });

  /** Ends when every document is proven or closed, or the budget is used up. `documents` start with the earliest. */
  #replay(documents: Document[]): Promise<void> {
    let parts: Part[] = documents.map((document) => {
      const { place, rollbacks, assumptions } = document.replica;
      return { document, through: place, rollbacks, assumptions, joiner: new Joiner() };
    });
    // Over long-poll the replay itself can interrupt `synced`, so that alone does not end a part.
    const current = (): Part[] => {
      parts = parts.filter(
        ({ document: { replica }, rollbacks, assumptions }) =>
          replica.rollbacks === rollbacks && replica.assumptions === assumptions,
      );
      return parts;
    };
    return replay(this.hub.remuda, {
      lanes: [...new Set(documents.map(({ lane }) => lane))],
      after: documents[0]?.replica.unproven?.after ?? null,
      signal: this.signal,
      onBatch: (batch) => {
        this.#budget -= 1;
        parts = current().filter((part) => take(part, batch));
      },
      onEnd: (place) => {
        for (const { document, through } of current())
          if (document.replica.unproven && place >= through) document.replica.prove(null, true);
      },
      isDone: () => {
        parts = current().filter(({ document }) => this.#wantsProof(document));
        return parts.length === 0;
      },
    });
  }
}

/** Takes the next batch of the stream. Returns false if the proof cannot continue. */
function take({ document, through, joiner }: Part, { after, end, records, committedAtMs }: FollowedEvent): boolean {
  const { replica, lane, history } = document;
  if (!replica.unproven || end.place <= startOf(document)) return true;
  const own = records.filter((record) => record.lane === lane && end.place <= through);
  const problem = own.map(authorProblem).find(Boolean);
  if (problem) {
    history.proofError = problem;
    document.report(problem);
    document.changed();
    return false;
  }
  const updates = own.flatMap(({ payload }) => (payload && joiner.take(payload, Number(committedAtMs))) ?? []);
  const missing: Entry[] = updates.filter((it) => isUpdate(it) && !contains(replica.doc, it)).map(updateEntry);
  // The other parts of an update may lie outside this replay, so the replica joins them.
  const pieces = own.flatMap((it): Entry[] =>
    it.payload?.[0] === PART ? [[it.payload, Number(committedAtMs), it]] : [],
  );
  if (pieces.length > 0) document.addVerified(pieces, null);
  replica.joiner.expire(Number(committedAtMs));
  if (missing.length > 0) document.addVerified(missing, null);
  // An update that waits behind an accepted gap always seems to be missing.
  if (missing.length > 0 && !(replica.hasAcceptedGap && hasOrphans(replica.doc))) {
    document.publisher.replace();
    document.report(
      new RemudaError({
        code: "client/index-incomplete",
        remedy: "surface",
        meaning: "The provider's index left out edits of this document. They were added. Tell its operator.",
      }),
    );
  }
  // The replay passes expired batches. It then follows a floor that is later than the proven place.
  const isPassed = (after ?? "") > startOf(document);
  replica.prove(end.place < through ? end : null, isPassed || own.some(({ payload }) => !payload));
  return true;
}
