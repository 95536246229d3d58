import type { Remuda } from "../cbqs/remuda.js";
import { placeKey } from "../common/place.js";
import type { Document } from "./document.js";
import { Alarm } from "./scheduling.js";

const RETRY_MS = 5_000;

/** Brings unverified records to documents: presence, and edits to paint. Nothing depends on their arrival. */
export class Tail {
  readonly #retry: Alarm;
  #lanes: string[] | "all" = [];
  #end = new AbortController();

  constructor(
    private readonly remuda: Remuda,
    private readonly documents: Set<Document>,
    signal: AbortSignal,
  ) {
    this.#retry = new Alarm(signal, () => this.#run());
    signal.addEventListener("abort", () => this.#end.abort());
  }

  /** `granted` is null if the grant covers all lanes. */
  update(isWide: boolean, granted: Set<string> | null): void {
    const wanted = [...this.documents].flatMap(({ lane, awarenessLane, view, options }) =>
      view ? [awarenessLane ?? [], options.paint === false ? [] : lane].flat() : [],
    );
    const lanes = isWide ? "all" : [...new Set(wanted)].filter((lane) => granted?.has(lane) ?? true).sort();
    if (`${lanes}` === `${this.#lanes}`) return;
    this.#lanes = lanes;
    void this.#run();
  }

  async #run(): Promise<void> {
    this.#end.abort();
    this.#end = new AbortController();
    const { signal } = this.#end;
    if (this.#lanes.length === 0) return;
    try {
      for await (const record of this.remuda.tail({ lanes: this.#lanes, signal })) {
        const { lane, payload, brokerEpoch, sequence, authorship = "verified" } = record;
        if (!payload || !["verified", "relayed", "owner"].includes(authorship)) continue;
        for (const document of this.documents) {
          if (lane === document.lane) document.paint(placeKey(brokerEpoch, sequence), payload);
          if (lane === document.awarenessLane) document.observer?.heard(payload);
        }
      }
    } catch (thrown) {
      if (signal.aborted) return;
      for (const document of this.documents) document.report(thrown);
      this.#retry.within(RETRY_MS);
    }
  }
}
