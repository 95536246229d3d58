import type { Remuda } from "../cbqs/page/remuda.js";
import type { AppendTicket } from "../cbqs/page/ticket.js";
import { type Abortable, abortable } from "../common/abort.js";
import { invalid, toOptions, toPayload } from "../common/arguments.js";
import { allowProxy } from "../common/proxy.js";
import { HEADER_BYTES, LENGTH_BYTES, pack } from "./format.js";

/** Options of a `Packer`. */
export interface PackerOptions {
  /** The lane's name or id. */
  lane: string;
  /** The largest packed payload. It must fit the stream's message limit. A larger payload gets its own record. Default 65,536. */
  maxBytes?: number;
  /** How long payloads wait in memory for the provider to take the previous record. Default 250. */
  maxDelayMs?: number;
}

interface Pack {
  parts: Uint8Array[];
  bytes: number;
  stored: Promise<AppendTicket>;
  /** Hands the pack to the client. Later calls do nothing. */
  store(): void;
}

/** Appends payloads to one lane in order. Those that arrive while a record is on its way share the next record. */
export class Packer {
  readonly #remuda: Remuda;
  readonly #options: Required<PackerOptions>;
  #open: Pack | null = null;
  /** Settles when the provider has taken the last record, or that record has failed. */
  #taken: Promise<unknown> = Promise.resolve();

  /** Throws `client/invalid-argument`. */
  constructor(remuda: Remuda, options: PackerOptions) {
    allowProxy(this);
    if (typeof remuda?.append !== "function") throw invalid("remuda", "the result of `await connect()`", remuda);
    const { lane, maxBytes = 65_536, maxDelayMs = 250 } = toOptions(options);
    for (const [name, value] of Object.entries({ maxBytes, maxDelayMs }))
      if (!Number.isInteger(value) || value < 0 || value >= 2 ** 31)
        throw invalid(name, "a whole number below 2^31", value);
    this.#remuda = remuda;
    this.#options = { lane: remuda.checkLane(lane), maxBytes, maxDelayMs };
  }

  /**
   * Resolves to the ticket of the record that has the payload, once that record is in the outbox.
   * Until then the payload is only in memory. `close()` moves it there. If `Remuda.append` refuses the record, each of its payloads rejects with that error.
   * Aborting `signal` ends the wait. The payload is still appended.
   */
  append(payload: Uint8Array | string, options: Abortable = {}): Promise<AppendTicket> {
    return abortable(options, async () => this.#add(payload));
  }

  #add(payload: Uint8Array | string): Promise<AppendTicket> {
    const part = toPayload(payload, "payload");
    const bytes = LENGTH_BYTES + part.length;
    if (this.#open && this.#open.bytes + bytes > this.#options.maxBytes) this.#open.store();
    this.#open ??= this.#begin();
    this.#open.parts.push(part);
    this.#open.bytes += bytes;
    return this.#open.stored;
  }

  #begin(): Pack {
    const { lane, maxDelayMs } = this.#options;
    let resolve: (ticket: Promise<AppendTicket>) => void;
    const stored = new Promise<AppendTicket>((resolved) => {
      resolve = resolved;
    });
    const store = (): void => {
      if (this.#open !== open) return;
      this.#open = null;
      clearTimeout(timer);
      this.#remuda.beforeClose.delete(flush);
      resolve(this.#remuda.append({ lane, payload: pack(open.parts) }));
      // The callers get the failures, from `stored` and from the ticket.
      this.#taken = Promise.allSettled([stored.then(({ taken }) => taken)]);
    };
    const flush = (): Promise<unknown> => {
      store();
      return stored;
    };
    this.#remuda.beforeClose.add(flush);
    const open: Pack = { parts: [], bytes: HEADER_BYTES, stored, store };
    const timer = setTimeout(store, maxDelayMs);
    void this.#taken.then(store);
    return open;
  }
}
