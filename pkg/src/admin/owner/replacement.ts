/** Ends the owner's client once a recovery or a migration has replaced its stream. */
import type { Remuda } from "../../cbqs/remuda.js";
import { RemudaError } from "../../common/error.js";
import { serialized } from "../../common/scheduling.js";
import { withoutClosing } from "../state/life-cycle.js";
import type { StateFile } from "../state/state.js";

const MEANING = "A recovery or a migration has replaced this stream. Call `connect` again, on the tenant's new stream.";

/** Resolves to the error with which the client has halted, or to null if its stream is still the tenant's. */
export async function haltIfReplaced(remuda: Remuda, state: StateFile): Promise<RemudaError | null> {
  const { phase } = withoutClosing((await state.load()).life);
  if (phase !== "recovered" && phase !== "moved") return null;
  const error = new RemudaError({ code: "client/stream-changed", remedy: "surface", meaning: MEANING });
  if (remuda.ended) return error;
  const halting = remuda.halt(error);
  remuda.report(error);
  await halting;
  return error;
}

/** A provider that has lost the stream refuses no grant, so no renewal would notice its successor. */
export function watchForReplacement(remuda: Remuda, state: StateFile): void {
  const check = serialized(async () => {
    await haltIfReplaced(remuda, state).catch((thrown: unknown) => remuda.ended || remuda.report(thrown));
  });
  remuda.addEventListener("failure", ({ detail }) => {
    if (/^(transport|chain)\//.test(detail.failure.code)) check();
  });
}
