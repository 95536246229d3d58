/** Replays the retained batches of a fast stream through range reads. Signed checkpoints prove that none is left out. */

import { RemudaError } from "../../common/error.js";
import { placeKey } from "../../common/place.js";
import type { Remuda } from "../remuda.js";
import type { Boundary, SubscriptionSpec } from "../types.js";
import type { FollowedEvent, FollowSpec, PlaceKey } from "./types.js";

export interface Replay {
  lanes: string[] | "all";
  /** Null starts at the oldest retained batch. */
  after: FollowSpec["after"];
  signal?: AbortSignal | undefined;
  onBatch(batch: FollowedEvent): void;
  /** The provider has no later batch. Signed floors show that those after the last one, through `place`, have expired. */
  onEnd?(place: PlaceKey): void;
  /** It is asked after each call above, and when the client's status changes. */
  isDone(): boolean;
}

/** Resolves once `isDone` is true. Throws `client/history-withheld` if the provider's pages end before that. */
export async function replay(remuda: Remuda, { lanes, after, signal, onBatch, onEnd, isDone }: Replay): Promise<void> {
  signal?.throwIfAborted();
  const id = (crypto.randomUUID() + crypto.randomUUID()).replaceAll("-", "");
  const verification = lanes === "all" ? "full-stream" : "scoped-proofs";
  const spec = { lanes, verification, from: "start" } as SubscriptionSpec;
  const end = new AbortController();
  const options = { signal: end.signal };
  try {
    await new Promise<void>((resolve, reject) => {
      let batches = 0n;
      const settle = (): void => {
        const { subscriptions, connection } = remuda.status;
        const status = subscriptions.find(({ key }) => key === id);
        // A status can overtake batches whose authors are still being checked.
        const hasEnded = status?.caughtUp === true && batches >= status.verifiedBatches;
        if (hasEnded) onEnd?.(placeOf(status.boundary));
        if (isDone()) resolve();
        else if (hasEnded) reject(withheld());
        else if (status?.state === "failed" && status.failure) reject(RemudaError.fromFailure(status.failure));
        else if (connection === "closed") reject(RemudaError.client("client/closed"));
      };
      const take = ({ detail }: CustomEvent<FollowedEvent>): void => {
        if (detail.key !== id) return;
        batches += 1n;
        onBatch(detail);
        settle();
      };
      remuda.addEventListener("followed", take as EventListener, options);
      remuda.addEventListener("status", settle, options);
      signal?.addEventListener("abort", () => reject(signal.reason), options);
      remuda.worker.call("subscribe", [{ ...spec, id, after }]).catch(reject);
    });
  } finally {
    end.abort();
    if (remuda.status.connection !== "closed") await remuda.worker.call("unsubscribe", [id]);
  }
}

/** The last place that a verified position has passed. At the start of an epoch, that is every place of the one before. */
function placeOf(boundary: Boundary | null): PlaceKey {
  const { brokerEpoch = null, sequence = null } = boundary ?? {};
  if (sequence !== null) return placeKey(brokerEpoch, sequence);
  return brokerEpoch ? placeKey(brokerEpoch - 1n, 2n ** 64n - 1n) : "";
}

function withheld(): RemudaError {
  return new RemudaError({
    code: "client/history-withheld",
    remedy: "retry",
    meaning: "The provider's history ends before a record that it has signed. Try again, or tell its operator.",
  });
}
