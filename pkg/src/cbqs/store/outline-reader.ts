/** The I/O of walks over the stream's outline, for subscriptions and documents. `spec/OUTLINE.md` of the repository has the rules. */
import type { Client, Walk } from "../../../generated/client/remuda_client.js";
import { abortable } from "../../common/abort.js";
import { WorkerError } from "../../common/worker-error.js";
import { decompress } from "./compression.js";
import { request, type StoreAccess } from "./http.js";
import { FIRST_KEY, LAST_KEY, type OutlineTable, type Run } from "./outline-table.js";
import type { OutlinePart, OutlineQuery, PlaceKey } from "./types.js";

/** Another client's download may never end, so a reader waits only this long for its turn. */
const TURN_MS = 20_000;

/** The last download of each table. Readers take turns, so that each stretch is downloaded once. */
const downloads = new Map<unknown, Promise<unknown>>();

interface Missing {
  key: string;
  after: PlaceKey;
  through: PlaceKey;
}

interface VerifiedPage {
  runs: Run[];
  batches: number;
  /** The stored runs through this key are older than the retention. */
  expired: string;
}

export class OutlineReader {
  readonly #access: StoreAccess;
  readonly #closed = new AbortController();

  constructor(
    private readonly client: Client,
    access: Omit<StoreAccess, "grant">,
    private readonly table: OutlineTable,
  ) {
    this.#access = { ...access, grant: async () => (await client.permissions()).grant };
    client.serveOutline((walk: Walk) => this.#serve(walk));
  }

  /** Gives up its turn, so that other clients do not wait for a download that nobody will verify. */
  close(): void {
    this.#closed.abort(WorkerError.client("client/closed"));
  }

  /** Serves a subscription. After a failure it reads the batches themselves, and reports any fault of those. */
  async #serve(walk: Walk): Promise<void> {
    await Promise.allSettled([this.#advance(walk, Infinity)]);
    walk.finish();
  }

  /** Reads for documents. It stops after one downloaded page, so that the caller can keep a budget. */
  async read(query: OutlineQuery): Promise<OutlinePart> {
    const walk = this.client.walkOutline(query);
    try {
      const downloaded = await this.#advance(walk, 1);
      return { downloaded, spans: walk.spans() };
    } finally {
      walk.finish();
    }
  }

  /** Returns the number of downloaded batches. It stops once they reach `enough`. */
  async #advance(walk: Walk, enough: number): Promise<number> {
    let downloaded = 0;
    while (downloaded < enough && (await this.#takeStored(walk))) {
      const batches = await this.#inTurn(() => this.#download(walk));
      if (batches === null) break;
      downloaded += batches;
    }
    if (walk.hasConflict()) await this.table.writeRuns(LAST_KEY, []);
    return downloaded;
  }

  /** Returns the first stretch that is not stored, or null once the walk is done. */
  async #takeStored(walk: Walk): Promise<Missing | null> {
    for (let missing: Missing | null = walk.missing(); missing; missing = walk.missing())
      if (!walk.takeStored(await this.table.runsAfter(missing.key))) break;
    return walk.missing();
  }

  /** Returns the number of batches of the next page, or null if the walk cannot advance. */
  async #download(walk: Walk): Promise<number | null> {
    // The reader before this one may have stored the stretch.
    const missing = await this.#takeStored(walk);
    if (!missing) return null;
    const query = { after: missing.after, through: missing.through, compact: true, transitions: true };
    const answer = await abortable(this.#closed, () => request(this.#access, "outline", JSON.stringify(query)));
    const page = await decompress(answer);
    const oldest = await this.table.runsAfter(FIRST_KEY);
    const { runs, batches, expired }: VerifiedPage = await this.client.verifyOutline(
      page,
      oldest,
      this.#access.nowMs(),
    );
    await this.table.writeRuns(expired, runs).catch((thrown: unknown) => {
      // The proof holds without the stored copy.
      if (WorkerError.from(thrown).code !== "store/quota") throw thrown;
    });
    return walk.takeDownloaded(runs) ? batches : null;
  }

  async #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const { name } = this.table;
    const result = new Promise<void>((start) => {
      const timer = setTimeout(start, TURN_MS);
      void Promise.allSettled([downloads.get(name)]).then(() => {
        clearTimeout(timer);
        start();
      });
    }).then(task);
    downloads.set(name, result);
    try {
      return await result;
    } finally {
      if (downloads.get(name) === result) downloads.delete(name);
    }
  }
}
