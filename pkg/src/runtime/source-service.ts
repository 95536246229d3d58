/** The worker's side of a feed, broadcast or topic set. */

import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import type { MethodTable, Service, ServiceContext } from "./service.js";
import { EVICTED } from "./service.js";
import type { SourceEvent } from "./source.js";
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
  networkChanged(): void;
  /** Whether the state `failed` is final, so that the leader steps down. */
  isFailureFinal: boolean;
}

/** States that wait for the application. Followers show them too, so that their iterators do not wait in silence. */
const NEEDS_ACTION: readonly string[] = ["failed", "cursor-too-old"];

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
  const show = (status: CommonStatus): void => context.emit({ type: "status", status });
  const onEvent = (event: SourceEvent): void => {
    if (event.type === "failure" && context.recover(event.failure)) return;
    if (event.type === "status" && isLost(event.status) && context.recover(EVICTED)) return;
    context.emit(event);
    if (event.type !== "status" || !context.isLeader) return;
    const { status } = event;
    if (kind.isFailureFinal && status.state === "failed" && status.failure) {
      context.halt(status.failure);
    } else if (shared || NEEDS_ACTION.includes(status.state)) {
      shared = NEEDS_ACTION.includes(status.state) ? status : null;
      context.broadcast({ shared });
    }
  };
  const source = await kind.open({ ...options, onEvent });
  const poll = async (): Promise<void> => {
    const before = lastItem;
    ({ lastItem } = await source.standing());
    if (lastItem !== before) context.emit({ type: "stored", lastItem });
  };
  show(source.status());
  return {
    key: source.key,
    methods: kind.methods(source, context),
    lead: () =>
      source.run().catch((thrown: unknown) => {
        const { code, remedy } = RemudaError.from(thrown);
        // A conflict means that another leader wrote. A new worker continues from what it stored.
        if (code === "store/conflict" || remedy === "retry") throw thrown;
        context.report(thrown);
        context.halt(thrown);
      }),
    poll,
    receive: (message: { shared: CommonStatus | null }) => {
      if (!context.isLeader) show(message.shared ?? source.status());
    },
    tabJoined: () => shared && context.broadcast({ shared }),
    leaderChanged: () => show(source.status()),
    online: (isChanged) => isChanged && kind.networkChanged(),
    close: () => source.close(),
  };
}
