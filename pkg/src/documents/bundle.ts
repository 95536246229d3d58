/**
 * The answer of the route `open`: the stream's heads, and a snapshot and a page of batches for each document.
 * It only saves requests. Each part is verified like the answer of its own route.
 */
import type { Remuda } from "../cbqs/page/remuda.js";
import { request } from "../cbqs/store/http.js";
import type { Checkpoint, HeadsQuery, PlaceKey } from "../cbqs/store/types.js";

/** How many records of the stream are replayed to catch up. A longer stretch is read from the lane index. */
export const REPLAY_RECORDS = 256;
/** How many documents of a client ask before its worker is ready. The others share one request afterwards. */
const MAX_EARLY = 4;
/** An early answer is too old to be called synced after this long. */
const FRESH_MS = 5_000;

const earlyRequests = new WeakMap<Remuda, number>();

export type LaneName = { lane: string } | { nonce: string };

/** How far a reader has a document. */
interface Position {
  end: Checkpoint | null;
  last: PlaceKey;
  place: PlaceKey;
}

/** The unverified content of a document after a place. The provider may leave out either part. */
export interface Contents {
  after: PlaceKey;
  snapshot: Uint8Array | undefined;
  page: Uint8Array | undefined;
}

export interface Bundle {
  heads: Uint8Array | undefined;
  /** In the order of the request. */
  contents: Contents[];
}

/** Gives the early bundle, if it still answers for this client and replica. */
export type EarlyBundle = (remuda: Remuda, replica: Position) => Promise<Bundle | null>;

/** Null without a usable answer. The caller then uses the single routes, which report their own failures. */
export async function getBundle(
  post: (query: string) => Promise<Uint8Array>,
  query: HeadsQuery,
  open: (LaneName & { after: PlaceKey })[],
): Promise<Bundle | null> {
  try {
    const bytes = await post(JSON.stringify({ ...query, open }));
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let end = 0;
    const next = (): Uint8Array | undefined => {
      const start = end + 4;
      end = start + view.getUint32(end);
      return end > start ? bytes.slice(start, end) : undefined;
    };
    const bundle = { heads: next(), contents: open.map(({ after }) => ({ after, snapshot: next(), page: next() })) };
    return end === bytes.length ? bundle : null;
  } catch {
    return null;
  }
}

/** Asks from the page, while the client's worker starts. `stored` has the document's stored rows. */
export function askEarly(client: Remuda, name: LaneName, { end, last, place }: Position): EarlyBundle | null {
  const { session } = client;
  const { nodes, streamId, grant } = session;
  const count = earlyRequests.get(client) ?? 0;
  // A client has no key until its user is confirmed, and its own chain reader if it must stay offline.
  if (!session.hasKey || session.readChain || count >= MAX_EARLY) return null;
  earlyRequests.set(client, count + 1);
  // The worker repeats a refused request, by the provider's clock.
  const access = {
    ...{ nodes, streamId, nowMs: Date.now },
    grant: async () => grant,
    sign: (digest: Uint8Array) => session.sign(digest),
  };
  const query = { lanes: [], replay: REPLAY_RECORDS, epoch: Number(end?.brokerEpoch ?? Infinity) };
  const answer = getBundle((body) => request(access, "open", body), query, [{ ...name, after: place }]);
  const askedAtMs = Date.now();
  return async (remuda, replica) => {
    const bundle = await answer;
    // Rows that another tab stored since may be newer than the answer, which would look like a rollback.
    const isSame = remuda === client && replica.place === place && replica.last === last;
    return isSame && Date.now() - askedAtMs < FRESH_MS ? bundle : null;
  };
}
