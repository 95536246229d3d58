/** The worker's side of held entries. Any tab may decide about them, and tells the others. */
import type { Client } from "../../generated/client/remuda_client.js";
import type { ServiceContext } from "../runtime/service.js";
import type { TabMessage } from "./events.js";
import type { Decided, HeldDecision, ListedEntry } from "./held.js";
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

export class HeldEntries {
  #confirmation: Promise<void> | undefined;

  constructor(
    private readonly client: Client,
    private readonly context: ServiceContext,
    private readonly appends: OwnAppends,
    private readonly names: Names,
  ) {}

  async decideHeld(decisions: HeldDecision[]): Promise<void> {
    const { names } = this;
    for (const lane of new Set(decisions.flatMap(({ record }) => record?.lane ?? [])))
      await names.afterStoring(lane, async () => undefined);
    await this.#decide(decisions.map((it) => (it.record ? { ...it, record: names.resolve(it.record) } : it)));
  }

  /** Only the leader may change an ordinary entry. Another tab may release a held one at any time. */
  async dismiss(entry: bigint): Promise<void> {
    const [found]: ListedEntry[] = entry > 0n ? await this.client.outbox(entry - 1n, 1) : [];
    if (found?.entry === entry && found.hold) {
      const { events } = await this.#decide([{ entry, messageId: found.messageId, action: "discard" }]);
      if (events.some((event) => event.entry === entry)) return;
    }
    await this.context.callLeader("dismissEntry", entry);
  }

  /** Another tab would make an unconfirmed page's change under its own session, so the call waits. */
  beforeForwarding(method: string): Promise<void> | undefined {
    if (!WRITES.includes(method)) return undefined;
    this.#confirmation ??= this.context.callPage("whenConfirmed");
    return this.#confirmation;
  }

  async #decide(decisions: HeldDecision[]): Promise<Decided> {
    const decided: Decided = await this.client.decideHeld(decisions);
    if (decided.hasChanged) {
      this.context.broadcast({ type: "decided", events: decided.events } satisfies TabMessage);
      this.appends.decided(decided.events);
      this.appends.wakeLeader();
    }
    return decided;
  }
}
