import type { Heads, HeadsQuery } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { NEVER } from "../common/place.js";
import { type Bundle, getBundle, REPLAY_RECORDS } from "./bundle.js";
import type { Document, DocumentHub } from "./document.js";
import { MANY_DOCUMENTS } from "./outline-prover.js";
import type { Replica } from "./replica.js";
import { isRewritten, isRolledBack, type Known } from "./rollback.js";
import { inParallel, limited } from "./scheduling.js";

/** The most documents in one request. */
const REQUEST_DOCUMENTS = 1_024;
/** A document without content counts as this many, so that the first ones show while the others download. */
const EMPTY_WEIGHT = 8;

export interface CatchUpOwner {
  /** The documents that still want their content. */
  documents: ReadonlySet<Document>;
  /** Whether there are too many documents to make a request for each unchanged one. */
  hasMany(): boolean;
  onHeads(heads: Heads): void;
  /** The provider's `heads` show that it lacks content of the document. */
  rollBack(document: Document, heads: Heads): void;
}

/** Brings documents up to the stream's head over HTTP, for the length of one connection. Several runs may overlap. */
export class CatchUps {
  /** An `outdated` document has left since its heads were requested. */
  readonly #states = new Map<Document, "running" | "outdated" | "done">();
  /** The replicas whose last batch was compared with the provider's in this connection. */
  readonly #compared = new WeakSet<Replica>();
  /** Whether the provider has failed to answer the route `open` in this connection. Earlier releases lack it. */
  #lacksBundles = false;

  constructor(
    private readonly hub: DocumentHub,
    private readonly owner: CatchUpOwner,
    private readonly signal: AbortSignal,
  ) {}

  /** True from the start of a document's catch-up until it is released. */
  has(document: Document): boolean {
    return this.#states.has(document);
  }

  /** Releases those of `documents` whose catch-up has ended. */
  release(documents: Document[]): void {
    for (const document of documents) if (this.#states.get(document) === "done") this.#states.delete(document);
  }

  /** The document has left. If it returns, its running catch-up does not count, because the stream may have grown. */
  outdate(document: Document): void {
    this.release([document]);
    if (this.has(document)) this.#states.set(document, "outdated");
  }

  /** The documents share requests, except those that have asked early. Each document records its own failure. */
  async run(documents: Document[]): Promise<void> {
    for (const document of documents) this.#states.set(document, "running");
    const early = documents.filter(({ early }) => early);
    const [groups, inTurn] = [groupsOf(documents.filter(({ early }) => !early)), limited(2)];
    await Promise.all([
      ...early.map(async (document) => this.#catchUp([document], await this.#takeEarly(document))),
      ...groups.map((group) => inTurn(() => this.#catchUp(group))),
    ]);
  }

  #takeEarly(document: Document): Promise<Bundle | null> | undefined {
    const { early, replica } = document;
    document.early = null;
    return early?.(this.hub.remuda, replica);
  }

  /** Asks for the heads of `query`, and for the content of `wanted`. */
  async #bundle(query: HeadsQuery, wanted: Document[]): Promise<Bundle | null> {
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

  async #catchUp(stale: Document[], early?: Bundle | null): Promise<void> {
    const { hub, owner, signal } = this;
    if (signal.aborted) return;
    const items = stale.map((document) => {
      const { end, last, rollbacks } = document.replica;
      return { document, end, last, rollbacks };
    });
    const query = {
      lanes: stale.map(({ lane }) => lane),
      documents: stale.filter(({ options }) => !options.snapshots).map(({ lane }) => lane),
      // A replay would bring records that the snapshots have, and the outline does not.
      replay: hub.usesOutline ? 0 : REPLAY_RECORDS,
      compact: stale.length > MANY_DOCUMENTS,
      epoch: Math.min(...stale.map(({ epoch }) => epoch ?? Infinity)),
    };
    // A retry decides from the heads whether it downloads anything again.
    const wanted = stale.filter(({ history, options }) => !history.problem && !options.snapshots);
    const bundle = early ?? (await this.#bundle(query, wanted));
    const answer = hub.archive.heads(query, bundle?.heads, signal).then((heads) => {
      owner.onHeads(heads);
      return heads;
    });
    await Promise.allSettled([answer]);
    await inParallel(items, async ({ document, ...known }) => {
      const isWanted = (): boolean => !signal.aborted && owner.documents.has(document);
      try {
        const heads = await answer;
        if (!isWanted()) return;
        for (const item of heads.transitions)
          if (item.toEpoch > (document.epoch ?? Infinity)) document.observer?.transition(item);
        document.epoch = heads.epoch;
        const hasLost = await this.#hasLost(document, heads, known);
        if (hasLost && document.replica.rollbacks === known.rollbacks) owner.rollBack(document, heads);
        await document.history.catchUp(hub, heads, signal, bundle?.contents[wanted.indexOf(document)]);
      } catch (thrown) {
        if (!isWanted()) return;
        // Edits still flow without the store, but nothing shows that the document is complete.
        document.history.target = NEVER;
        document.history.fail(RemudaError.from(thrown));
      } finally {
        this.#finish(document);
      }
    });
  }

  #finish(document: Document): void {
    const isOutdated = this.#states.get(document) === "outdated";
    this.#states.set(document, "done");
    if (!isOutdated || this.signal.aborted) return;
    this.release([document]);
    document.history.reset();
    // It may have returned to another follower.
    this.hub.wake();
  }

  async #hasLost({ lane, replica, history }: Document, heads: Heads, known: Known): Promise<boolean> {
    const head = heads.lanes.find((entry) => entry.lane === lane);
    if (isRolledBack(heads, head, known)) return true;
    // A replay compares checkpoints. Among many documents, one whose last batch is in its place costs no request.
    const isReplayed = !history.problem && replica.place >= heads.replayFrom;
    const isUnchanged = head?.last === known.last && this.owner.hasMany();
    if (isReplayed || isUnchanged || this.#compared.has(replica)) return false;
    const hasLost = await isRewritten(this.hub.archive, lane, replica, known);
    this.#compared.add(replica);
    return hasLost;
  }
}

/** Splits documents into requests, in their order. */
function groupsOf(documents: Document[]): Document[][] {
  const groups: Document[][] = [];
  let room = 0;
  for (const document of documents) {
    if (room <= 0) {
      groups.push([]);
      room = REQUEST_DOCUMENTS;
    }
    groups.at(-1)?.push(document);
    room -= document.replica.end ? 1 : EMPTY_WEIGHT;
  }
  return groups;
}
