/** Finds the place in the stream after which a removed member's signatures no longer count. */
import type { Remuda } from "../cbqs/remuda.js";
import { abortable } from "../common/abort.js";
import { RemudaError } from "../common/error.js";
import type { PlaceKey } from "../snapshots/types.js";
import { placeKey } from "../yjs/place.js";
import { TIMEOUT_MS } from "./chain.js";
import { adminError } from "./error.js";
import type { Owner } from "./owner.js";
import type { Change, StreamState } from "./state.js";
import type { StreamRecord } from "./types.js";

export function lacksRemovalPlace({ authors }: StreamState): boolean {
  return Boolean(authors?.removals.some(({ until }) => until === null));
}

/** Call it after the grants are void. Removals that are stored meanwhile have a revocation of their own. */
export async function placeRemovals(owner: Owner, change: Change, stream: StreamRecord): Promise<void> {
  const state = await owner.state.load();
  if (state.revoked || !lacksRemovalPlace(state)) return;
  const count = state.authors?.removals.length;
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const head = await owner.withClient((remuda) =>
    abortable({ signal }, () => headOf(remuda, stream)).catch((thrown: unknown) => {
      throw signal.aborted ? adminError("admin/unreachable", "it did not name the stream's last record") : thrown;
    }),
  );
  await change(({ authors }) => {
    for (const removal of authors?.removals.slice(0, count) ?? []) removal.until ??= head;
  });
}

async function headOf(remuda: Remuda, { deliveryClass, config }: StreamRecord): Promise<PlaceKey> {
  if (deliveryClass === "fast") {
    // The member's last records may still await their checkpoint. A new lane's event comes after them.
    await remuda.createLane().catch(async (thrown: unknown) => {
      if (!RemudaError.from(thrown).code.startsWith("provider/")) throw thrown;
      // A full stream must not prevent a removal, so this waits for the open batch instead.
      await remuda.wait(1_000 + config.fastBatchMaxMs);
    });
    return (await remuda.worker.call("heads", [{ lanes: [] }])).checkpoint?.place ?? "";
  }
  const subscription = remuda.subscribe({ lanes: "all", from: { last: 1 } });
  await subscription.caughtUp();
  const sequence = (await subscription.boundary())?.sequence ?? null;
  return sequence === null ? "" : placeKey(0, sequence);
}
