/** The worker's side of a feed, broadcast or topic set. */

import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import { findObstacles } from "./find-obstacles.js";
import type { MethodTable, Service, ServiceContext } from "./service.js";
import { EVICTED } from "./service.js";
import type { SourceEvent } from "./source.js";
import { SourceObstacles } from "./source-obstacles.js";
import type { CommonStatus, SourceStanding } from "./source-types.js";

/** What the generated classes have in common. */
export interface WasmSource {
  readonly key: string;
  run(): Promise<void>;
  status(): CommonStatus;
  standing(): Promise<SourceStanding>;
  close(): void;
}

export interface SourceKind<Source extends WasmSource> {
  open(options: object): Promise<Source>;
  methods(source: Source, context: ServiceContext): MethodTable;
  /** Ends the engine's back-offs. With `mayBeDead`, connections that now stay silent are replaced. */
  networkChanged(mayBeDead: boolean): void;
  /** Whether the state `failed` is final, so that the leader steps down. */
  isFailureFinal: boolean;
}

/** States that wait for the application. Followers show them too, so that their iterators do not wait in silence. */
const NEEDS_ACTION: readonly string[] = ["failed", "cursor-too-old", "awaiting-key"];
/** The leader's events that every tab emits. */
const RELAYED: readonly string[] = ["failure", "access-required", "cursor-too-old", "equivocation", "cancelled"];

/** From the leader to its followers. */
interface Notice {
  shared: CommonStatus | null;
  event?: SourceEvent;
}

/** What followers show of the leader's status. `unreachable` is the only sign that a feed gets no answer. */
function sharedStatus(status: CommonStatus & { unreachable?: string | null }): CommonStatus | null {
  if (NEEDS_ACTION.includes(status.state)) return status;
  return status.unreachable ? { ...status, state: "idle" } : null;
}

/** Whether the status shows a lost connection to the database. */
function isLost({ storage, failure }: CommonStatus): boolean {
  return storage === "evicted" || hasCode(failure, ["store/evicted", "store/aborted"]);
}

export async function openSource<Source extends WasmSource>(
  kind: SourceKind<Source>,
  options: object,
  context: ServiceContext,
): Promise<Service> {
  let shared: CommonStatus | null = null;
  let lastItem = 0n;
  let leaderChanges = 0;
  const obstacles = new SourceObstacles(options, context);
  const show = (status: CommonStatus): void => context.emit({ type: "status", status });
  const onEvent = (event: SourceEvent): void => {
    if (event.type === "failure" && context.recover(event.failure)) return;
    if (event.type === "status" && isLost(event.status) && context.recover(EVICTED)) return;
    if (event.type === "status" && !context.isLeader) show(shared ?? event.status);
    else context.emit(event);
    if (!context.isLeader) return;
    // A follower must learn of an obstacle before it gets the failure.
    findObstacles(options, event, obstacles);
    if (RELAYED.includes(event.type)) context.broadcast({ shared, event } satisfies Notice);
    if (event.type !== "status") return;
    const { status } = event;
    if (kind.isFailureFinal && status.state === "failed" && status.failure) {
      context.halt(status.failure);
    } else if (shared || sharedStatus(status)) {
      shared = sharedStatus(status);
      context.broadcast({ shared });
    }
  };
  const source = await kind.open({ ...options, token: obstacles.token, onEvent });
  const poll = async (): Promise<void> => {
    const before = lastItem;
    ({ lastItem } = await source.standing());
    if (lastItem !== before) context.emit({ type: "stored", lastItem });
  };
  const forgetLeader = (): void => {
    leaderChanges += 1;
    shared = null;
    show(source.status());
  };
  show(source.status());
  return {
    key: source.key,
    methods: kind.methods(source, context),
    lead() {
      if (shared) forgetLeader();
      return source.run().catch((thrown: unknown) => {
        const { code, remedy } = RemudaError.from(thrown);
        // A conflict means that another leader wrote. A new worker continues from what it stored.
        if (code === "store/conflict" || remedy === "retry") throw thrown;
        context.report(thrown);
        context.halt(thrown);
      });
    },
    poll,
    async receive(notice: Notice) {
      // The failure of a leader that is about to be replaced must not end this tab's iterators.
      const changesBefore = leaderChanges;
      await context.takeover;
      if (context.isLeader || changesBefore !== leaderChanges) return;
      if (notice.event) return context.emit(notice.event);
      shared = notice.shared;
      show(shared ?? source.status());
    },
    tabJoined: () => shared && context.broadcast({ shared }),
    leaderChanged: forgetLeader,
    alternative: (name, detail) => obstacles.alternative(name, detail),
    online: (isChanged) => kind.networkChanged(isChanged),
    close: () => source.close(),
  };
}
