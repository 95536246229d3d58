/**
 * Proves that the provider's index left out no batch of a document.
 *
 * A document that is far behind takes its batches from the index, which is quick and unsigned.
 * The prover then replays that stretch of the stream through range reads, and adds any update that the document lacks.
 */
import type { SubscriptionSpec } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import type { FollowedEvent, PlaceKey } from "../snapshots/types.js";
import type { Document } from "./document.js";
import type { Hub } from "./hub.js";
import { type Entry, Joiner } from "./message.js";
import { updateEntry } from "./replica.js";
import { Alarm, serialized } from "./scheduling.js";
import { contains, isUpdate } from "./updates.js";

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

  #isDue = ({ replica, history, observer }: Document): boolean =>
    Boolean(replica.unproven && history.synced && !history.proofError && observer) &&
    (history.proofWaiters > 0 || this.#budget > 0);

  readonly #run = serialized(async () => {
    const due = [...this.hub.documents].filter(this.#isDue);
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
  async #replay(documents: Document[]): Promise<void> {
    const { remuda } = this.hub;
    const id = (crypto.randomUUID() + crypto.randomUUID()).replaceAll("-", "");
    const after = documents[0]?.replica.unproven?.after ?? null;
    const lanes = [...new Set(documents.map(({ lane }) => lane))];
    const spec: SubscriptionSpec & { from: "start" } = { lanes, verification: "scoped-proofs", from: "start" };
    let parts: Part[] = documents.map((document) => {
      const { place, rollbacks } = document.replica;
      return { document, through: place, rollbacks, joiner: new Joiner() };
    });
    const end = new AbortController();
    const options = { signal: end.signal };
    try {
      await new Promise<void>((resolve, reject) => {
        const settle = (): void => {
          parts = parts.filter(
            ({ document, rollbacks }) => this.#isDue(document) && document.replica.rollbacks === rollbacks,
          );
          if (parts.length === 0) resolve();
        };
        const onBatch = ({ detail }: CustomEvent<FollowedEvent>): void => {
          if (detail.key !== id) return;
          this.#budget -= 1;
          for (const part of parts) take(part, detail);
          settle();
        };
        const onStatus = (): void => {
          const status = remuda.status.subscriptions.find(({ key }) => key === id);
          if (status?.state === "failed" && status.failure) reject(RemudaError.fromFailure(status.failure));
          // Every record through the head has expired, so no batch comes.
          if (status?.caughtUp) for (const { document } of parts) document.replica.prove(null, true);
          settle();
        };
        remuda.addEventListener("followed", onBatch as EventListener, options);
        remuda.addEventListener("status", onStatus, options);
        this.signal.addEventListener("abort", () => reject(this.signal.reason), options);
        remuda.worker.call("subscribe", [{ ...spec, id, after }]).catch(reject);
      });
    } finally {
      end.abort();
      if (remuda.status.connection !== "closed") await remuda.worker.call("unsubscribe", [id]);
    }
  }
}

/** Takes the next batch of the stream. */
function take({ document, through, joiner }: Part, { after, end, records, committedAtMs }: FollowedEvent): void {
  const { replica, lane } = document;
  if (end.place <= startOf(document)) return;
  const own = records.filter((record) => record.lane === lane && end.place <= through);
  const updates = own.flatMap(({ payload }) => (payload && joiner.take(payload, Number(committedAtMs))) ?? []);
  const missing: Entry[] = updates.filter((it) => isUpdate(it) && !contains(replica.doc, it)).map(updateEntry);
  if (missing.length > 0) {
    document.addVerified(missing, null);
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
  replica.prove(end.place < through ? end : null, (after ?? "") > startOf(document));
}
