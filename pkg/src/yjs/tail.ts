import type { Remuda } from "../cbqs/page/remuda.js";
import { placeKey } from "../common/place.js";
import { Alarm } from "../common/scheduling.js";
import type { Link } from "./link.js";

const RETRY_MS = 5_000;

/** Brings unverified records to documents: presence, and edits to paint. Nothing depends on their arrival. */
export class Tail {
  readonly #retry: Alarm;
  readonly #readers = new Map<string, Link[]>();
  lanes: string[] | "all" = [];
  #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly links: Set<Link>,
    signal: AbortSignal,
  ) {
    this.#retry = new Alarm(signal, () => this.#run());
    signal.addEventListener("abort", () => this.#end.abort());
  }

  /** `granted` is null if the grant covers all lanes. */
  update(isWide: boolean, granted: Set<string> | null): void {
    this.#readers.clear();
    for (const link of this.links) {
      const { view, options } = link.document;
      for (const lane of new Set([link.awareness?.lane, options.paint !== false && link.lane]))
        if (view && lane && !this.#readers.get(lane)?.push(link)) this.#readers.set(lane, [link]);
    }
    const lanes = isWide ? "all" : [...this.#readers.keys()].filter((lane) => granted?.has(lane) ?? true).sort();
    if (`${lanes}` === `${this.lanes}`) return;
    this.lanes = lanes;
    void this.#run();
  }

  async #run(): Promise<void> {
    this.#end.abort();
    this.#end = new AbortController();
    const { signal } = this.#end;
    if (this.lanes.length === 0) return;
    try {
      for await (const record of this.remuda.tail({ lanes: this.lanes, signal })) {
        const { lane, payload, brokerEpoch, sequence, authorship = "verified" } = record;
        if (!payload || !["verified", "relayed", "owner"].includes(authorship)) continue;
        const place = placeKey(brokerEpoch, sequence);
        for (const link of this.#readers.get(lane) ?? []) {
          if (!this.links.has(link)) continue;
          if (lane === link.lane && place > link.history.seen) link.document.paint(place, payload, record.signer);
          if (lane === link.awareness?.lane) link.document.observer?.heard(payload);
        }
      }
    } catch (thrown) {
      if (signal.aborted) return;
      for (const link of this.links) link.document.report(thrown);
      this.#retry.retryWithin(RETRY_MS);
    }
  }
}
