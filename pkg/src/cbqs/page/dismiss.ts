/** Takes an entry out of the outbox. Only the leader can do that, and it may have begun to send the entry. */
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { unsentChangesOf } from "../messages/conversation/unsent-changes.js";
import type { Remuda } from "./remuda.js";

/**
 * The result of one attempt:
 * - `gone`: the outbox does not have the entry.
 * - `asked`: the leader was asked to delete it.
 * - `sent`: the provider may have it.
 * - `moved`: the outbox now belongs to the stream's successor.
 */
export type Dismissal = "gone" | "asked" | "sent" | "moved";

/** The leader needs two commits, so the outbox is read again soon. */
const READS = { firstMs: 20, longestMs: 1_000 };

/** Resolves once the stored outbox no longer has the entry, which can then never be sent. */
export async function dismiss(remuda: Remuda, entry: bigint, signal: AbortSignal | undefined): Promise<void> {
  const changes = remuda.session.authors ? await unsentChangesOf(remuda, entry) : [];
  for (const change of changes) await dismiss(remuda, change, signal);
  // The outbox also forgets durable entries, so an absence alone does not show that this one was withdrawn.
  let isDurable = false;
  const watching = new AbortController();
  remuda.addEventListener(
    "append",
    ({ detail }) => {
      isDurable ||= detail.entry === entry && detail.state === "durable";
    },
    { signal: watching.signal },
  );
  try {
    for (const backoff = new Backoff(READS, remuda); ; await backoff.wait({ signal })) {
      const outcome = await remuda.tryDismiss(entry, { signal, keepsUncertain: true });
      if (outcome === "sent" || isDurable) throw RemudaError.client("client/already-sent");
      if (outcome === "moved") throw RemudaError.client("client/stream-changed");
      if (outcome === "gone") return;
      if (remuda.ended) throw remuda.ended;
    }
  } finally {
    watching.abort();
  }
}
