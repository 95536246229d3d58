/** Finds the place in the stream after which a removed member's signatures no longer count. */
import { abortable } from "../common/abort.js";
import { TIMEOUT_MS } from "./chain.js";
import { endPlace } from "./end-place.js";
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
  const place = await owner.withClient((remuda) =>
    abortable({ signal }, () => endPlace(remuda, stream)).catch((thrown: unknown) => {
      throw signal.aborted ? adminError("admin/unreachable", "it did not name the stream's last record") : thrown;
    }),
  );
  await change(({ authors }) => {
    for (const removal of authors?.removals.slice(0, count) ?? []) removal.until ??= place;
  });
}
