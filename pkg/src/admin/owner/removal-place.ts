/** Finds the place in the stream after which the signatures of removed members and of void grants no longer count. */
import type { Remuda } from "../../cbqs/remuda.js";
import { abortable } from "../../common/abort.js";
import { later, type PlaceKey } from "../../common/place.js";
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import { claimedHead, endPlace } from "../records/end-place.js";
import type { Change, StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";

export function lacksRemovalPlace({ authors }: StreamState): boolean {
  return Boolean(authors?.lacksRevocationPlace || authors?.removals.some(({ until }) => until === null));
}

/** Call it after the grants are void. Removals that are stored meanwhile have a revocation of their own. */
export async function placeRemovals(owner: Owner, change: Change, stream: StreamRecord): Promise<void> {
  const state = await owner.state.load();
  if (state.revoked || !lacksRemovalPlace(state)) return;
  const count = state.authors?.removals.length;
  // The provider cannot go back behind a place that it has signed before.
  const known = state.authors?.revocations?.at(-1)?.place ?? "";
  const place = later(known, await askProvider(owner, (remuda) => endPlace(remuda, stream)));
  await change(({ authors, revoked, generation = 0 }) => {
    for (const removal of authors?.removals.slice(0, count) ?? []) removal.until ??= place;
    if (!authors?.lacksRevocationPlace || revoked || generation !== state.generation) return;
    delete authors.lacksRevocationPlace;
    authors.revocations = [...(authors.revocations ?? []), { generation, place }];
  });
}

/** The stream's last place by the provider's word. It is signed, so it can only be too early. */
export function headPlace(owner: Owner, stream: StreamRecord): Promise<PlaceKey> {
  return askProvider(owner, (remuda) => claimedHead(remuda, stream.deliveryClass));
}

function askProvider<T>(owner: Owner, ask: (remuda: Remuda) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return owner.withClient((remuda) =>
    abortable({ signal }, () => ask(remuda)).catch((thrown: unknown) => {
      throw signal.aborted ? adminError("admin/unreachable", "it did not name the stream's last record") : thrown;
    }),
  );
}
