/** Shares the leader's catch-up status with the other tabs, and wakes every tab when one of them makes progress. */
import type { Service, ServiceContext } from "../runtime/service.js";
import type { GrpcStatus, Topic, TopicsStatus } from "./types.js";

/** The part of the status that is the same in every tab. */
type CatchUpStatus = Pick<TopicsStatus, "generation" | "topics" | "active" | "complete" | "blocked" | "isCaughtUp">;

/** An event of the engine. */
export type EngineEvent =
  | { type: "status"; status: TopicsStatus }
  | { type: "rewound"; topic: Topic; sequenceId: bigint }
  | { type: "failure"; failure: { grpc?: GrpcStatus } }
  | { type: "deleted"; id: string | null }
  | { type: "progress" | "messages" | "cancelled" };

type Notice = { catchUp: CatchUpStatus } | { relayed: EngineEvent } | { isWritten: true };

export class Tabs {
  /** The context to give the service. Its events pass through this class. */
  readonly context: ServiceContext;
  /** Called with each event of this tab's engine. */
  onEvent: (event: EngineEvent) => void = () => undefined;
  readonly #host: ServiceContext;
  readonly #waiters = new Set<() => void>();
  readonly #outOfStep = new Set<Topic>();
  #catchUp: CatchUpStatus | undefined;
  #status: TopicsStatus | undefined;

  constructor(host: ServiceContext) {
    this.#host = host;
    this.context = new Proxy(host, {
      get: (target, name: keyof ServiceContext) => {
        if (name === "emit") return (event: EngineEvent) => this.#emit(event);
        const member = target[name];
        return typeof member === "function" ? member.bind(target) : member;
      },
    });
  }

  /** Adds the notices of other tabs to a service. `wake` makes this tab's engine look at the database. */
  attach(service: Service, wake: () => void): Service {
    return {
      ...service,
      receive: (notice: Notice, from) => {
        if ("isWritten" in notice) wake();
        else if ("relayed" in notice) this.#deliver(notice.relayed);
        else if ("catchUp" in notice) this.#adopt(notice.catchUp);
        else return service.receive(notice as never, from);
      },
      tabJoined: () => {
        service.tabJoined();
        if (this.#catchUp) this.#broadcast({ catchUp: this.#catchUp });
      },
      leaderChanged: () => {
        this.#catchUp = undefined;
        service.leaderChanged?.();
      },
      lead: () => {
        if (this.#status && this.#catchUp) this.#emit({ type: "status", status: this.#status });
        return service.lead();
      },
    };
  }

  /** A group that is out of step is not caught up, although its topic is processed. */
  setOutOfStep(group: Topic, isOutOfStep: boolean): void {
    if (this.#outOfStep.has(group) === isOutOfStep) return;
    if (isOutOfStep) this.#outOfStep.add(group);
    else this.#outOfStep.delete(group);
    if (this.#status && this.#host.isLeader) this.#emit({ type: "status", status: this.#status });
  }

  /** Tells the leader that this tab has queued or cancelled a send. */
  written(): void {
    if (!this.#host.isLeader) this.#broadcast({ isWritten: true });
  }

  /** Runs `check` until it returns true: at once, after progress in any tab, and at least every `pollMs`. */
  async until(check: () => Promise<boolean>, pollMs: () => number): Promise<void> {
    for (;;) {
      let wake!: () => void;
      const woken = new Promise<void>((resolve) => {
        wake = resolve;
      });
      this.#waiters.add(wake);
      const timer = setTimeout(wake, pollMs());
      try {
        if (await check()) return;
        await woken;
      } finally {
        clearTimeout(timer);
        this.#waiters.delete(wake);
      }
    }
  }

  #emit(event: EngineEvent): void {
    // A stream that ends with OK is no failure. Our backend ends one so when its token expires.
    if (event.type === "failure" && event.failure.grpc?.code === "OK") return;
    this.onEvent(event);
    if (event.type === "status") {
      this.#status = event.status;
      if (this.#host.isLeader) {
        const { generation, topics, active, complete, blocked } = event.status;
        const isCaughtUp = event.status.isCaughtUp && this.#outOfStep.size === 0;
        this.#catchUp = { generation, topics, active, complete, blocked, isCaughtUp };
        this.#broadcast({ catchUp: this.#catchUp });
      }
      this.#adopt(this.#catchUp);
      return;
    }
    if (["progress", "messages", "rewound", "deleted"].includes(event.type)) this.#broadcast({ relayed: event });
    this.#deliver(event);
  }

  #adopt(catchUp: CatchUpStatus | undefined): void {
    this.#catchUp = catchUp;
    this.#host.emit({ type: "status", status: { ...this.#status, ...catchUp } });
  }

  #deliver(event: EngineEvent): void {
    if (event.type !== "progress") this.#host.emit(event);
    else for (const wake of this.#waiters) wake();
  }

  #broadcast(notice: Notice): void {
    this.#host.broadcast(notice);
  }
}
