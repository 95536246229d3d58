/** A client's certificates. It fetches each one once, and again after a removal. */

import type { AuthorCertificate, AuthorsAnswer } from "../cbqs/author-types.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { certificateId, MAX_LOOKUP } from "./format.js";

/** A missing certificate is asked for again after this long, because its device may have returned. */
const UNKNOWN_MS = 5_000;
const MAX_DELAY_MS = 8_000;
const MAX_ENTRIES = 20_000;

/** A verified certificate, and the revision at which its `until` was current. */
export interface Known extends AuthorCertificate {
  revision: number;
}

export interface CertificateSource {
  /** The latest answer that this device has. It needs no network. */
  current(): Promise<AuthorsAnswer>;
  /** Null for a client without network access. */
  fetch: ((ids: string[]) => Promise<AuthorsAnswer>) | null;
  store?: { get(id: string): Promise<Known | undefined>; put(id: string, known: Known): Promise<void> };
}

export type Lookup = Known | "unknown-key" | "unchecked";

export class Directory {
  readonly #known = new Map<string, Known>();
  /** When each missing certificate was last asked for. */
  readonly #unknown = new Map<string, number>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly remuda: Remuda,
    private readonly source: CertificateSource,
  ) {}

  /** While the client is connected it waits for the endpoint. With `isPatient` it also waits while offline. */
  async find(ids: string[], isPatient: boolean): Promise<Map<string, Lookup>> {
    const current = await this.source.current();
    for (let delayMs = 250; this.#missing(ids, current).length > 0; delayMs = Math.min(2 * delayMs, MAX_DELAY_MS)) {
      // Concurrent readers usually lack the same certificate, so they take turns.
      const loading = this.#turn.then(() => this.#load(ids, current));
      this.#turn = Promise.allSettled([loading]);
      try {
        await loading;
        break;
      } catch (thrown) {
        const { connection } = this.remuda.status;
        if (connection === "closed" || (connection !== "open" && !isPatient)) break;
        this.remuda.report(thrown);
        await this.remuda.wait(delayMs);
      }
    }
    return new Map(ids.map((id) => [id, this.#known.get(id) ?? (this.#unknown.has(id) ? "unknown-key" : "unchecked")]));
  }

  #missing(ids: string[], { revision }: AuthorsAnswer): string[] {
    return ids.filter((id) => {
      const known = this.#known.get(id);
      if (known && (known.until !== undefined || known.revision >= revision)) return false;
      return performance.now() > (this.#unknown.get(id) ?? -Infinity) + UNKNOWN_MS;
    });
  }

  async #load(ids: string[], current: AuthorsAnswer): Promise<void> {
    const { fetch, store } = this.source;
    for (const map of [this.#known, this.#unknown]) if (map.size > MAX_ENTRIES) map.clear();
    await this.#take(current, ids);
    for (const id of this.#missing(ids, current)) {
      const stored = await store?.get(id).catch((thrown: unknown) => void this.remuda.report(thrown));
      if (stored && stored.revision >= (this.#known.get(id)?.revision ?? 0)) this.#known.set(id, stored);
    }
    const missing = this.#missing(ids, current);
    while (fetch && missing.length > 0) {
      const asked = missing.splice(0, MAX_LOOKUP);
      const answer = await fetch(asked);
      const found = await this.#take({ ...answer, authority: current.authority }, asked);
      for (const id of asked) {
        if (found.includes(id)) this.#unknown.delete(id);
        else this.#unknown.set(id, performance.now());
      }
    }
  }

  /** Verifies and stores the certificates of an answer that are among `wanted`. Returns their ids. */
  async #take({ authority, revision, certificates }: AuthorsAnswer, wanted: string[]): Promise<string[]> {
    const { port, session } = this.remuda;
    const found: string[] = [];
    for (const certificate of certificates) {
      const id = await certificateId(session.streamId, certificate);
      if (!wanted.includes(id)) continue;
      if ((this.#known.get(id)?.revision ?? -1) >= revision) {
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
      const known = { ...certificate, revision };
      this.#known.set(id, known);
      this.source.store?.put(id, known).catch((thrown: unknown) => port.isClosed || this.remuda.report(thrown));
    }
    return found;
  }
}
