/** Tells the owner's client that a recovery or a migration has replaced its stream. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { serialized } from "../../common/scheduling.js";
import { migrationOf, withoutClosing } from "../state/life-cycle.js";
import type { StateFile } from "../state/state.js";

const REPLACED =
  "A recovery or a migration has replaced this stream. Call `connect` again, on the tenant's new stream.";
const REPLACING =
  "A recovery or a migration is replacing this stream, so it takes no appends. Call `connect` again once that has ended.";

const changed = (meaning: string): RemudaError =>
  new RemudaError({ code: "client/stream-changed", remedy: "surface", meaning });

/** The error with which this client must halt. Null while the stream is the tenant's, or is copied and only read. */
export async function findReplacement(state: StateFile, remuda: Remuda): Promise<RemudaError | null> {
  const { life } = await state.load();
  const { phase } = withoutClosing(life);
  if (phase === "recovered" || phase === "moved") return changed(REPLACED);
  const { queued, sent } = remuda.status.outbox;
  return migrationOf(life) && queued + sent > 0 ? changed(REPLACING) : null;
}

/** A provider that has lost the stream refuses no grant, so no renewal would notice its successor. */
export function checkAfterOutages(remuda: Remuda, task: () => Promise<unknown>): void {
  const check = serialized(async () => {
    await task().catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
  });
  remuda.addEventListener("failure", ({ detail }) => {
    if (hasCode(detail.failure, ["transport/*", "chain/*"])) check();
  });
}
