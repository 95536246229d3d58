/** The worker's side of held entries. Any tab may decide about them, and tells the others. */
import type { Client } from "../../../generated/client/remuda_client.js";
import type { ServiceContext } from "../../runtime/service.js";
import type { TabMessage } from "../events.js";
import type { CopySearch, Decided, ListedEntry, SearchResult, Settlement } from "../held.js";
import type { Dismissal } from "../page/dismiss.js";
import type { AppendState } from "../types.js";
import type { Environment } from "./environment.js";
import type { Names } from "./names.js";
import type { OwnAppends } from "./own-appends.js";

/** The leader methods that change something at the provider. */
const WRITES = [
  "send",
  "createLane",
  "closeLane",
  "createGroup",
  "updateGroup",
  "deleteGroup",
  "redrive",
  "decide",
  "putSnapshot",
  "uploadKeyBatch",
];

/** Whether the provider may have an append in this state. */
function isSent(state: AppendState): boolean {
  return state === "sent" || state === "provisional" || state === "durable";
}

export class HeldEntries {
  #confirmation: Promise<void> | undefined;

  constructor(
    private readonly client: Client,
    private readonly context: ServiceContext,
    private readonly appends: OwnAppends,
    private readonly names: Names,
    private readonly environment: Environment,
  ) {}

  async decideHeld(settlement: Settlement): Promise<void> {
    const { names } = this;
    // The successor may lack the lane of a moved entry.
    for (const name of settlement.formers?.flatMap(({ laneNames }) => laneNames) ?? [])
      await names.afterStoring(name, async () => names.lane(name));
    await this.#decide(settlement);
  }

  findCopies(search: CopySearch): Promise<SearchResult[]> {
    return this.client.findCopies(search, (thrown: unknown) => this.context.report(thrown));
  }

  /**
   * Only the leader may change an ordinary entry. Another tab may release a held one at any time.
   * With `keepsUncertain`, an entry that a replaced stream may have stored counts as sent.
   */
  async dismiss(entry: bigint, keepsUncertain: boolean): Promise<Dismissal> {
    const [found]: ListedEntry[] = entry > 0n ? await this.client.outbox(entry - 1n, 1) : [];
    if (found?.entry !== entry) return (await this.client.hasSuccessor()) ? "moved" : "gone";
    if (isSent(found.state) || (keepsUncertain && found.hold?.reason === "uncertain")) return "sent";
    if (found.hold) {
      const { events } = await this.#decide({ verdicts: [{ entry, messageId: found.messageId, action: "discard" }] });
      if (events.some((event) => event.entry === entry)) return "gone";
    }
    await this.context.callLeader("dismissEntry", entry);
    return "asked";
  }

  /** Another tab would make an unconfirmed page's change under its own session, so the call waits. */
  beforeForwarding(method: string): Promise<void> | undefined {
    if (!WRITES.includes(method)) return undefined;
    this.#confirmation ??= this.context.callPage("whenConfirmed");
    return this.#confirmation;
  }

  async #decide({ author, ...settlement }: Settlement): Promise<Decided> {
    const signer = author && { ...author, sign: (message: Uint8Array) => this.environment.sign(author.key, message) };
    const decided: Decided = await this.client.decideHeld({ ...settlement, author: signer });
    if (decided.hasChanged) {
      this.context.broadcast({ type: "decided", events: decided.events } satisfies TabMessage);
      this.appends.decided(decided.events);
      this.appends.wakeLeader();
    }
    return decided;
  }
}
