/** A provider that has lost or deleted a stream never refuses a grant. A client without a connection therefore asks what happened. */
import { RemudaError } from "../common/error.js";
import { jsonObject, readBounded } from "../common/http.js";
import type { Remuda } from "./remuda.js";

/** The first check comes after this long, and the later ones at twice that interval. */
const OUTAGE_MS = 20_000;

/** Runs `check` for as long as each outage lasts. The signal aborts when it ends. */
export function watchOutages(remuda: Remuda, check: (signal: AbortSignal) => Promise<unknown>): void {
  let outage: AbortController | undefined;
  const watch = async ({ signal }: AbortController): Promise<void> => {
    try {
      for (let waitMs = OUTAGE_MS; !signal.aborted; waitMs = 2 * OUTAGE_MS) {
        await remuda.wait(waitMs, { signal });
        await check(signal);
      }
    } catch (thrown) {
      if (!signal.aborted && !remuda.ended) remuda.report(thrown);
    }
  };
  remuda.addEventListener("status", ({ detail: { connection } }) => {
    if (connection === "open" || connection === "closed") {
      outage?.abort();
      outage = undefined;
    } else if (connection === "waiting" && !outage) {
      outage = new AbortController();
      void watch(outage);
    }
  });
}

/** Halts a client without an access endpoint once most of its nodes say that the stream was deleted. Its data stays. */
export async function haltIfDeleted(remuda: Remuda): Promise<void> {
  const { nodes, streamId } = remuda.session;
  const saysDeleted = async (node: string): Promise<boolean> => {
    const url = `${node.replace(/\/+$/, "")}/cbqs/broker-state?stream=${streamId}`;
    const response = await fetch(url, {
      credentials: "omit",
      redirect: "manual",
      signal: AbortSignal.timeout(OUTAGE_MS),
    });
    return jsonObject(await readBounded(response, 1_024))?.code === "stream-deleted";
  };
  // The engine reports a node that does not answer.
  const answers = await Promise.all(nodes.map((node) => saysDeleted(node).catch(() => false)));
  if (2 * answers.filter(Boolean).length <= nodes.length) return;
  const error = RemudaError.client("client/stream-deleted", streamId);
  remuda.report(error);
  await remuda.halt(error);
}
