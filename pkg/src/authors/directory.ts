/** A client's certificates. It fetches each one once, and again if its rights may have changed. */

import type { AuthorCertificate, AuthorsAnswer } from "../cbqs/author-types.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { Backoff } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { later } from "../common/place.js";
import { certificateId, MAX_LOOKUP } from "./format.js";

/** A missing certificate is asked for again after this long, because its device may have returned. */
const UNKNOWN_MS = 5_000;
const MAX_ENTRIES = 20_000;

/** A verified certificate, and the revision at which its `until` was current. */
export interface Known extends AuthorCertificate {
  revision: number;
  /** It was fetched after a record at this place, so it lacks no right through there. */
  checked?: string;
}

export interface CertificateSource {
  /** The latest answer that this device has. It needs no network. */
  current(): Promise<AuthorsAnswer>;
  /** Null for a client without network access. */
  fetch: ((ids: string[]) => Promise<AuthorsAnswer>) | null;
  store?: { get(id: string): Promise<Known | undefined>; put(id: string, known: Known): Promise<void> };
}

export type Lookup = Known | "unknown-key" | "unchecked";

function isChecked({ checked = "" }: Known, through: string): boolean {
  return checked >= through;
}

export class Directory {
  readonly #known = new Map<string, Known>();
  /** When each missing certificate was last asked for. */
  readonly #unknown = new Map<string, number>();
  #turn: Promise<unknown> = Promise.resolve();
  /** The certificates that one request asks for. Large ones may not arrive in time together, so a failure halves it. */
  #batch = MAX_LOOKUP;

  constructor(
    private readonly remuda: Remuda,
    private readonly source: CertificateSource,
  ) {}

  /**
   * While the client is connected it waits for the endpoint. With `isPatient` it also waits while offline.
   * With `through`, each certificate has all rights through that place.
   */
  async find(ids: string[], isPatient: boolean, through = ""): Promise<Map<string, Lookup>> {
    const current = await this.source.current();
    const missing = (): string[] => ids.filter((id) => this.#isMissing(id, current.revision, through));
    const backoff = new Backoff({ firstMs: 250 }, this.remuda);
    while (missing().length > 0) {
      // Concurrent readers usually lack the same certificate, so they take turns.
      const loading = this.#turn.then(() => this.#load(missing, current, through));
      this.#turn = Promise.allSettled([loading]);
      try {
        await loading;
        break;
      } catch (thrown) {
        const { connection } = this.remuda.status;
        if (connection === "closed" || (connection !== "open" && !isPatient)) break;
        this.remuda.report(thrown);
        await backoff.wait();
      }
    }
    const lookUp = (id: string): Lookup => {
      const known = this.#known.get(id);
      // A removal holds until the endpoint says that the member is back.
      if (known && (known.until !== undefined || isChecked(known, through))) return known;
      return this.#unknown.has(id) ? (known ?? "unknown-key") : "unchecked";
    };
    return new Map(ids.map((id) => [id, lookUp(id)]));
  }

  #isMissing(id: string, revision: number, through: string): boolean {
    const known = this.#known.get(id);
    if (known && known.revision >= revision && isChecked(known, through)) return false;
    return performance.now() > (this.#unknown.get(id) ?? -Infinity) + UNKNOWN_MS;
  }

  async #load(missing: () => string[], current: AuthorsAnswer, through: string): Promise<void> {
    const { fetch, store } = this.source;
    for (const map of [this.#known, this.#unknown]) if (map.size > MAX_ENTRIES) map.clear();
    if (!through) await this.#take(current, missing(), "");
    for (const id of missing()) {
      const stored = await store?.get(id).catch((thrown: unknown) => void this.remuda.report(thrown));
      if (stored && stored.revision >= (this.#known.get(id)?.revision ?? 0)) this.#known.set(id, stored);
    }
    const rest = missing();
    while (fetch && rest.length > 0) {
      const asked = rest.splice(0, this.#batch);
      const answer = await fetch(asked).catch((thrown: unknown) => {
        this.#batch = Math.ceil(asked.length / 2);
        throw thrown;
      });
      this.#batch = Math.min(2 * this.#batch, MAX_LOOKUP);
      const found = await this.#take({ ...answer, authority: current.authority }, asked, through);
      for (const id of asked) {
        if (found.includes(id)) this.#unknown.delete(id);
        else this.#unknown.set(id, performance.now());
      }
    }
  }

  /** Verifies and stores the certificates of an answer that are among `wanted`. Returns their ids. */
  async #take(answer: AuthorsAnswer, wanted: string[], through: string): Promise<string[]> {
    const { authority, revision, certificates } = answer;
    const { port, session } = this.remuda;
    const found: string[] = [];
    for (const certificate of certificates) {
      const id = await certificateId(session.streamId, certificate);
      if (!wanted.includes(id)) continue;
      const earlier = this.#known.get(id);
      if (earlier && earlier.revision >= revision && !through) {
        found.push(id);
        continue;
      }
      try {
        const checker: Port<"checkAuthors"> = port;
        await checker.call("checkAuthors", [{ authority, certificates: [certificate], earlier: [], subjects: [] }]);
      } catch (thrown) {
        if (RemudaError.from(thrown).code !== "client/access-invalid") throw thrown;
        this.remuda.report(thrown);
        continue;
      }
      found.push(id);
      const known = {
        ...certificate,
        revision: Math.max(revision, earlier?.revision ?? 0),
        checked: later(through, earlier?.checked ?? ""),
      };
      this.#known.set(id, known);
      this.source.store?.put(id, known).catch((thrown: unknown) => port.isClosed || this.remuda.report(thrown));
    }
    return found;
  }
}
