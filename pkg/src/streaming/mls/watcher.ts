/** Emits the events of groups after their changes commit, and queues the commits that they need. */
import type { Topics } from "../../../generated/streaming/remuda_streaming.js";
import type { ServiceContext } from "../../runtime/service.js";
import { inOrder } from "../in-order.js";
import type { EngineEvent, Tabs } from "../tabs.js";
import type { Topic, UnsentEntry } from "../types.js";
import { mlsError } from "./errors.js";
import { describeGroup, type Notes, readNotes, withGroup } from "./group-state.js";
import type { Observer } from "./processor.js";
import { type BackendRow, decode, encode, type Intent, idsOf, toMember } from "./records.js";
import type { Sender } from "./sender.js";

/** A sender who only lost a race with a commit sends again within this time. Members wait up to twice as long, so one answers. */
const LAGGARD_MS = 1_500;

/** Groups that may have changed, each with the id of a welcome that may have been installed. */
export type GroupChanges = Map<Topic, string | null>;

/** The last events of a group. Two tabs may process the same envelope, and only one of them commits. */
interface Emitted {
  info: string;
  welcome: string | undefined;
  problem: string;
}

export class GroupWatcher implements Observer {
  readonly #topics: Topics;
  readonly #sender: Sender;
  readonly #tabs: Tabs;
  readonly #context: ServiceContext;
  readonly #send: (group: Topic, content: Uint8Array) => Promise<bigint>;
  readonly #emitted = new Map<Topic, Emitted>();
  /** The groups whose laggard will be answered. */
  readonly #lagging = new Set<Topic>();
  readonly #inOrder = inOrder((task: () => Promise<void>) => task());
  #changes: GroupChanges = new Map();

  constructor(
    topics: Topics,
    sender: Sender,
    tabs: Tabs,
    send: (group: Topic, content: Uint8Array) => Promise<bigint>,
  ) {
    this.#topics = topics;
    this.#sender = sender;
    this.#tabs = tabs;
    this.#context = tabs.context;
    this.#send = send;
  }

  changing(group: Topic, welcome: string | null = this.#changes.get(group) ?? null): void {
    this.#changes.set(group, welcome);
  }

  report(error: unknown): void {
    this.#context.report(error);
  }

  /** Takes an event of this tab's engine. */
  handle(event: EngineEvent): void {
    if (event.type === "progress") this.flush();
    else if (event.type === "rewound" && event.topic.startsWith("00"))
      this.#checkLastCommit(event.topic, event.sequenceId).catch((thrown: unknown) => this.report(thrown));
  }

  /** Announces the changes that have committed, in every tab. */
  flush(): void {
    const groupChanges = this.#changes;
    if (groupChanges.size === 0) return;
    this.#changes = new Map();
    this.#context.broadcast({ groupChanges });
    this.inspect(groupChanges);
  }

  inspect(changes: GroupChanges): void {
    for (const [topic, welcome] of changes) this.#run(() => this.#inspect(topic, welcome));
  }

  /** In a new leader: finds the problems and the upkeep that an earlier one left. */
  resume(): void {
    this.#run(async () => {
      for (const topic of await this.#topics.groups()) {
        const state = await this.#topics.readState(topic);
        const [{ problem, leaving, owesCommit, hasLaggard }] = state ? readNotes(state) : [{} as Notes];
        if (problem?.isIsolated || leaving?.length || owesCommit || hasLaggard) await this.#inspect(topic, null);
      }
    });
  }

  #run(task: () => Promise<void>): void {
    this.#inOrder(task).catch((thrown: unknown) => this.report(thrown));
  }

  async #inspect(topic: Topic, expectedWelcome: string | null): Promise<void> {
    const state = await this.#topics.readState(topic);
    if (!state) return;
    const [[notes], info, last] = [readNotes(state), describeGroup(topic, state), this.#emitted.get(topic)];
    const { epoch, problem, unheard, leaving } = info;
    this.#tabs.setOutOfStep(topic, info.state === "out-of-step");
    const isNewWelcome = notes.welcome?.id === expectedWelcome && last?.welcome !== expectedWelcome;
    const emitted: Emitted = {
      info: JSON.stringify([
        String(epoch),
        info.state,
        notes.ended,
        problem?.cause,
        idsOf(info.members),
        unheard,
        leaving,
        info.missed,
      ]),
      welcome: isNewWelcome ? notes.welcome?.id : last?.welcome,
      problem: problem ? `${problem.cause} ${notes.problem?.isIsolated}` : "",
    };
    this.#emitted.set(topic, emitted);
    if (notes.welcome && isNewWelcome)
      this.#context.emit({ type: "joined", info: { ...info, invitedBy: toMember(notes.welcome.sender) } });
    if (emitted.info !== last?.info) this.#context.emit({ type: "group", info });
    // A backend that deletes old rows also loses commits, usually after every member has read them.
    if (problem && problem.cause !== "lost-commit" && emitted.problem !== last?.problem) {
      const details = `${problem.cause} in group ${topic}`;
      if (info.state === "out-of-step") this.report(mlsError("processor/out-of-step", details));
      else if (!last?.problem) this.report(mlsError("processor/members-out-of-step", details));
    }
    if (!this.#context.isLeader || !info.isMember) return;
    const canRemove =
      leaving.length > 0 && withGroup(state, (group) => this.#sender.removableLeavers(group, notes).length > 0);
    if (notes.owesCommit || canRemove) await this.#queue(topic, { type: "upkeep" });
    else if (notes.hasLaggard) this.#answerLaggard(topic);
  }

  /** A member who missed the last commit notices it only when it sees a later epoch. */
  #answerLaggard(topic: Topic): void {
    if (this.#lagging.has(topic)) return;
    this.#lagging.add(topic);
    const answer = async (): Promise<void> => {
      this.#lagging.delete(topic);
      if (!this.#context.isLeader) return;
      const state = await this.#topics.readState(topic);
      if (state && readNotes(state)[0].hasLaggard && describeGroup(topic, state).isMember)
        await this.#queue(topic, { type: "upkeep" });
    };
    setTimeout(() => this.#run(answer), LAGGARD_MS * (1 + Math.random()));
  }

  /** Members who lack a lost commit notice it only when they see a later epoch, so one is published. */
  async #checkLastCommit(topic: Topic, rewoundTo: bigint): Promise<void> {
    const state = await this.#topics.readState(topic);
    const last = state && readNotes(state)[0].lastCommit;
    if (!last || BigInt(last.sequenceId) <= rewoundTo) return;
    const [row]: BackendRow[] = await this.#topics.queryAfter(topic, BigInt(last.sequenceId) - 1n, 1);
    const isStored =
      String(row?.sequenceId) === last.sequenceId && (last.messageHash ?? row?.messageHash) === row?.messageHash;
    if (!isStored) await this.#inOrder(() => this.#queue(topic, { type: "upkeep", isCommitLost: true }));
  }

  async #queue(topic: Topic, intent: Intent): Promise<void> {
    const record = encode(intent);
    let isQueued = false;
    for (const { number, state, content } of (await this.#topics.outbox(topic)) as UnsentEntry[]) {
      const [queued] = decode<Intent>(content);
      if (queued.type !== "upkeep") continue;
      if (state === "refused") await this.#topics.dismiss(topic, number);
      isQueued ||= state === "waiting" && JSON.stringify(queued) === JSON.stringify(intent);
    }
    if (!isQueued) await this.#send(topic, record);
  }
}
