/** Tells the owner's client that a recovery or a migration has replaced its stream. */
import type { Remuda } from "../../cbqs/remuda.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { serialized } from "../../common/scheduling.js";
import { withoutClosing } from "../state/life-cycle.js";
import type { StateFile } from "../state/state.js";

const MEANING = "A recovery or a migration has replaced this stream. Call `connect` again, on the tenant's new stream.";

/** The error with which a client of this stream must halt. Null while the stream is still the tenant's. */
export async function findReplacement(state: StateFile): Promise<RemudaError | null> {
  const { phase } = withoutClosing((await state.load()).life);
  if (phase !== "recovered" && phase !== "moved") return null;
  return new RemudaError({ code: "client/stream-changed", remedy: "surface", meaning: MEANING });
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
