/** Lanes and groups by name. A named lane is created by the first append that finds it missing. */
import type { Client } from "../../../generated/client/remuda_client.js";
import { isName } from "../../common/arguments.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { TabMessage } from "../events.js";
import type { WorkerOptions } from "../options.js";

interface Target {
  lane?: string;
  lanes?: readonly string[] | "all";
  group?: string;
}

export class Names {
  /** The names of appended lanes are stored, for a leader that starts later. */
  readonly #stored = new Set<string>();
  /** A burst of appends names one lane, and deriving its id takes three hashes. */
  #last: [name: string, id: string] | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly client: Client,
    private readonly context: ServiceContext,
    private readonly options: WorkerOptions,
  ) {}

  lane(lane: string): string {
    if (!this.options.laneNames || typeof lane !== "string") return lane;
    if (this.#last?.[0] !== lane) this.#last = [lane, this.client.namedLane(lane) ?? lane];
    return this.#last[1];
  }

  /** Replaces the names in an argument by ids. */
  resolve<T extends Target>(target: T): T {
    if (!this.options.laneNames || !target) return target;
    const { lane, lanes, group } = target;
    const resolved = { ...target };
    if (lane) resolved.lane = this.lane(lane);
    if (Array.isArray(lanes)) resolved.lanes = lanes.map((one: string) => this.lane(one));
    if (typeof group === "string") resolved.group = this.client.namedGroup(group) ?? group;
    return resolved;
  }

  /** Runs `append` once every present and future leader can create the lane. Calls keep their order. */
  afterStoring<T>(lane: string, append: () => Promise<T>): Promise<T> {
    if (!this.options.laneNames) return append();
    // The appends of a burst wait for the same promise, so they start together and share a transaction.
    if (this.#stored.has(lane) || !isName(lane)) return this.#turn.then(append);
    const stored = this.#turn.then(async () => {
      if (this.#stored.has(lane)) return;
      await this.context.callPage("storeLaneName", lane);
      this.#stored.add(lane);
      this.context.broadcast({ type: "lane-named", lane } satisfies TabMessage);
    });
    this.#turn = Promise.allSettled([stored]);
    return stored.then(append);
  }

  async restore(): Promise<void> {
    if (this.options.laneNames) for (const name of await this.context.callPage<string[]>("laneNames")) this.lane(name);
  }
}
