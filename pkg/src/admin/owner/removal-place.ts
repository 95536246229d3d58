/** Finds the place in the stream after which the signatures of removed members and of void grants no longer count. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { later, type PlaceKey } from "../../common/place.js";
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import { claimedHead, endPlace, type ProvenPlace } from "../records/end-place.js";
import type { AuthorsState, Change, StreamState } from "../state/state.js";
import type { Owner } from "./owner.js";

export function lacksRemovalPlace({ authors }: StreamState): boolean {
  return Boolean(authors?.lacksRevocationPlace || authors?.removals.some(({ until }) => until === null));
}

/** The places that the owner has proven, in the order of the stream. */
export function provenPlaces(authors: AuthorsState | undefined): ProvenPlace[] {
  const removals = (authors?.removals ?? []).map(({ until, digest }) => ({ place: until, digest }));
  return [...removals, ...(authors?.revocations ?? [])]
    .flatMap(({ place, digest }) => (place && digest ? { place, digest } : []))
    .sort((a, b) => Number(a.place > b.place) - Number(a.place < b.place));
}

/**
 * Call it after the grants are void. Removals that are stored meanwhile have a revocation of their own.
 * Returns the error that has left the place open, or null.
 */
export async function placeRemovals(owner: Owner, change: Change): Promise<RemudaError | null> {
  const state = await owner.state.load();
  if (state.revoked || !lacksRemovalPlace(state)) return null;
  const count = state.authors?.removals.length;
  const found = await provePlace(owner, state).catch(RemudaError.from);
  return change((now) => {
    const { authors, revoked, generation = 0 } = now;
    if (!authors || !lacksRemovalPlace(now)) return null;
    if ("code" in found) {
      authors.isPlaceOpen = true;
      return found;
    }
    delete authors.isPlaceOpen;
    for (const removal of authors.removals.slice(0, count))
      if (removal.until === null) Object.assign(removal, { until: found.place, digest: found.digest });
    if (!authors.lacksRevocationPlace || revoked || generation !== state.generation) return null;
    delete authors.lacksRevocationPlace;
    authors.revocations = [...(authors.revocations ?? []), { generation, ...found, atMs: now.revokedAtMs }];
    return null;
  });
}

async function provePlace(owner: Owner, { authors }: StreamState): Promise<ProvenPlace> {
  const [known, found] = [provenPlaces(authors).at(-1), await askProvider(owner, endPlace)];
  if (known && found.place <= known.place)
    throw adminError(
      "admin/rolled-back",
      `the stream ends at ${found.place}, but it had ${known.digest} at ${known.place}`,
    );
  return found;
}

/** Where a new right starts: at the stream's last place by the provider's word, and not before a proven one. */
export async function headPlace(owner: Owner, stream: StreamRecord, authors: AuthorsState): Promise<PlaceKey> {
  const claimed = await askProvider(owner, (remuda) => claimedHead(remuda, stream.deliveryClass));
  return later(claimed, provenPlaces(authors).at(-1)?.place ?? "");
}

function askProvider<T>(owner: Owner, ask: (remuda: Remuda) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return owner.withClient((remuda) =>
    abortable({ signal }, () => ask(remuda)).catch((thrown: unknown) => {
      throw signal.aborted ? adminError("admin/unreachable", "it did not name the stream's last record") : thrown;
    }),
  );
}
