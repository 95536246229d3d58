/** Replays the retained batches of a fast stream through range reads, and collects the evidence for the lane reader. */

import { RemudaError } from "../../../common/error.js";
import { randomId } from "../../../common/hex.js";
import { later } from "../../../common/place.js";
import type { FloorEvent, FollowedEvent, FollowSpec, PlaceKey } from "../../store/types.js";
import type { SubscriptionSpec } from "../../types.js";
import type { Port } from "../port.js";
import type { Remuda } from "../remuda.js";

export interface Replay {
  lanes: string[] | "all";
  /** Null starts at the oldest retained batch. */
  after: FollowSpec["after"];
  /** The replay ends with the batch that reaches this place, or with the provider's last one. */
  through: PlaceKey;
  signal?: AbortSignal | undefined;
  onBatch?(batch: FollowedEvent): void;
  /** Ends the replay early. It is asked after each batch, and when the client's status changes. */
  isDone?(): boolean;
}

/** The evidence of a replay. Only the lane reader says what it proves. */
export interface Replayed {
  /** Its batches and signed floors. */
  steps: Uint8Array[];
  /** The floors among `steps`. They are evidence for every lane. */
  floors: Uint8Array[];
  /** The batches through this place have expired. */
  floor: PlaceKey;
}

export async function replay(remuda: Remuda, options: Replay): Promise<Replayed> {
  const { lanes, after, through, signal, onBatch, isDone } = options;
  signal?.throwIfAborted();
  const port: Port<"subscribe" | "unsubscribe"> = remuda.port;
  const id = randomId();
  const verification = lanes === "all" ? "full-stream" : "scoped-proofs";
  const spec = { lanes, verification, from: "start" } as SubscriptionSpec;
  const end = new AbortController();
  const listening = { signal: end.signal };
  const replayed: Replayed = { steps: [], floors: [], floor: "" };
  let batches = 0;
  try {
    return await new Promise<Replayed>((resolve, reject) => {
      const settle = (hasArrived: boolean): void => {
        const { subscriptions, connection } = remuda.status;
        const status = subscriptions.find(({ key }) => key === id);
        // A status can overtake batches whose authors are still being checked.
        const hasEnded = status?.caughtUp === true && batches >= status.verifiedBatches;
        if (hasArrived || hasEnded || isDone?.()) {
          end.abort();
          resolve(replayed);
        } else if (status?.state === "failed" && status.failure) reject(RemudaError.fromFailure(status.failure));
        else if (connection === "closed") reject(RemudaError.client("client/closed"));
      };
      const takeBatch = ({ detail }: CustomEvent<FollowedEvent>): void => {
        if (detail.key !== id) return;
        batches += 1;
        replayed.steps.push(detail.step);
        onBatch?.(detail);
        settle(detail.end.place >= through);
      };
      const takeFloor = ({ detail }: CustomEvent<FloorEvent>): void => {
        if (detail.key !== id) return;
        replayed.steps.push(detail.step);
        replayed.floors.push(detail.step);
        replayed.floor = later(replayed.floor, detail.through);
      };
      remuda.addEventListener("followed", takeBatch as EventListener, listening);
      remuda.addEventListener("floor", takeFloor as EventListener, listening);
      remuda.addEventListener("status", () => settle(false), listening);
      signal?.addEventListener("abort", () => reject(signal.reason), listening);
      port.call("subscribe", [{ ...spec, id, after }]).catch(reject);
    });
  } finally {
    end.abort();
    if (remuda.status.connection !== "closed") await port.call("unsubscribe", [id]);
  }
}

export function historyWithheld(): RemudaError {
  return new RemudaError({
    code: "client/history-withheld",
    remedy: "retry",
    meaning: "The provider's history ends before a record that it has signed. Try again, or tell its operator.",
  });
}
