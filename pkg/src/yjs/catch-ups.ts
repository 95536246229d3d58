import type { Heads, HeadsQuery } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { NEVER } from "../common/place.js";
import { inParallel, limited } from "../common/scheduling.js";
import { type Bundle, getBundle, REPLAY_RECORDS } from "../documents/bundle.js";
import type { Link, Links } from "./link.js";
import { MANY_DOCUMENTS } from "./prover.js";
import type { Replica } from "./replica.js";
import { isRewritten, isRolledBack, type Known } from "./rollback.js";

/** The most documents in one request. */
const REQUEST_DOCUMENTS = 1_024;
/** A document without content counts as this many, so that the first ones show while the others download. */
const EMPTY_WEIGHT = 8;
/** A checkpoint carries a proof for each subscribed lane. Above this many, the whole stream is usually smaller. */
export const MANY_LANES = 32;

/** Brings documents up to the stream's head over HTTP, for the length of one connection. Several runs may overlap. */
export class CatchUps {
  /** An `outdated` document has left since its heads were requested. */
  readonly #states = new Map<Link, "running" | "outdated" | "done">();
  /** The replicas whose last batch was compared with the provider's in this connection. */
  readonly #compared = new WeakSet<Replica>();
  /** Whether the provider has failed to answer the route `open` in this connection. A foreign provider lacks it. */
  #lacksBundles = false;

  constructor(
    private readonly hub: Links,
    private readonly links: ReadonlySet<Link>,
    private readonly rollBack: (link: Link, heads: Heads) => void,
    private readonly onHeads: (heads: Heads) => void,
    private readonly signal: AbortSignal,
  ) {}

  /** True from the start of a document's catch-up until it is released. */
  has(link: Link): boolean {
    return this.#states.has(link);
  }

  /** Releases those of `documents` whose catch-up has ended. */
  release(links: Link[]): void {
    for (const link of links) if (this.#states.get(link) === "done") this.#states.delete(link);
  }

  /** The document has left. If it returns, its running catch-up does not count, because the stream may have grown. */
  outdate(link: Link): void {
    this.release([link]);
    if (this.has(link)) this.#states.set(link, "outdated");
  }

  /** The documents share requests, except those that have asked early. Each document records its own failure. */
  async run(links: Link[]): Promise<void> {
    for (const link of links) this.#states.set(link, "running");
    const early = links.filter(({ document }) => document.early);
    const [groups, inTurn] = [groupsOf(links.filter(({ document }) => !document.early)), limited(2)];
    await Promise.all([
      ...early.map(async (link) => this.#catchUp([link], await this.#takeEarly(link))),
      ...groups.map((group) => inTurn(() => this.#catchUp(group))),
    ]);
  }

  #takeEarly({ document, replica }: Link): Promise<Bundle | null> | undefined {
    const { early } = document;
    document.setEarly(null);
    return early?.(this.hub.remuda, replica);
  }

  /** Asks for the heads of `query`, and for the content of `wanted`. */
  async #bundle(query: HeadsQuery, wanted: Link[]): Promise<Bundle | null> {
    if (wanted.length === 0 || this.#lacksBundles) return null;
    const open = wanted.map(({ lane, replica }) => ({ lane, after: replica.place }));
    const named = new Set(open.map(({ lane }) => lane));
    const others = (lanes: string[] = []): string[] => lanes.filter((lane) => !named.has(lane));
    const bundle = await getBundle(
      (body) => this.hub.archive.bundle(body, this.signal),
      { ...query, lanes: others(query.lanes), documents: others(query.documents) },
      open,
    );
    this.#lacksBundles = !bundle;
    return bundle;
  }

  async #catchUp(stale: Link[], early?: Bundle | null): Promise<void> {
    const { hub, signal } = this;
    if (signal.aborted) return;
    const items = stale.map((link) => {
      const { end, last, rollbacks } = link.replica;
      return { link, end, last, rollbacks };
    });
    const query = {
      lanes: stale.map(({ lane }) => lane),
      documents: stale.filter(({ document }) => !document.options.snapshots).map(({ lane }) => lane),
      // A replay would bring records that the snapshots have, and the outline does not.
      replay: hub.usesOutline ? 0 : REPLAY_RECORDS,
      compact: stale.length > MANY_DOCUMENTS,
      epoch: Math.min(...stale.map(({ document }) => document.epoch ?? Infinity)),
    };
    // A retry decides from the heads whether it downloads anything again.
    const wanted = stale.filter(({ document: { state, options } }) => !state.setback?.problem && !options.snapshots);
    const bundle = early ?? (await this.#bundle(query, wanted));
    const answer = hub.archive.heads(query, bundle?.heads, signal);
    await Promise.allSettled([answer.then(this.onHeads)]);
    await inParallel(items, async ({ link, ...known }) => {
      const isWanted = (): boolean => !signal.aborted && this.links.has(link);
      try {
        const heads = await answer;
        if (!isWanted()) return;
        link.document.noteEpoch(heads);
        const hasLost = await this.#hasLost(link, heads, known);
        if (hasLost && link.replica.rollbacks === known.rollbacks) this.rollBack(link, heads);
        await link.history.catchUp(heads, signal, bundle?.contents[wanted.indexOf(link)]);
      } catch (thrown) {
        if (!isWanted()) return;
        if (link.document.state.kind === "waiting") link.document.edits.requeueProvisional();
        // Edits still flow without the store, but nothing shows that the document is complete.
        link.document.apply("catch-up", NEVER);
        link.document.miss(RemudaError.from(thrown));
      } finally {
        this.#finish(link);
      }
    });
  }

  #finish(link: Link): void {
    const isOutdated = this.#states.get(link) === "outdated";
    this.#states.set(link, "done");
    if (!isOutdated || this.signal.aborted) return;
    this.release([link]);
    link.document.apply("interrupt");
    // It may have returned to another follower.
    this.hub.wake();
  }

  async #hasLost(link: Link, heads: Heads, known: Known): Promise<boolean> {
    const { lane, replica, document } = link;
    const head = heads.lanes.find((entry) => entry.lane === lane);
    // Erased records are no evidence against the provider.
    if (head?.deleted) return false;
    if (isRolledBack(heads, head, known)) return true;
    // A replay compares checkpoints. Among many documents, one whose last batch is in its place costs no request.
    const isReplayed = !document.state.setback?.problem && replica.place >= heads.replayFrom;
    const isUnchanged = head?.last === known.last && (this.links.size > MANY_LANES || this.hub.usesOutline);
    if (isReplayed || isUnchanged || this.#compared.has(replica)) return false;
    const hasLost = await isRewritten(link, known);
    this.#compared.add(replica);
    return hasLost;
  }
}

/** Splits documents into requests, in their order. */
function groupsOf(links: Link[]): Link[][] {
  const groups: Link[][] = [];
  let room = 0;
  for (const link of links) {
    if (room <= 0) {
      groups.push([]);
      room = REQUEST_DOCUMENTS;
    }
    groups.at(-1)?.push(link);
    room -= link.replica.end ? 1 : EMPTY_WEIGHT;
  }
  return groups;
}
