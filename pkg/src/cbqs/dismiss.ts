/** Takes an entry out of the outbox. Only the leader can do that, and it may have begun to send the entry. */
import { Backoff } from "../common/backoff.js";
import { companionOf, isCompanion } from "../common/companion.js";
import { RemudaError } from "../common/error.js";
import { PAGE_BYTES } from "../runtime/items.js";
import { parseChange } from "./change.js";
import { parseData } from "./message.js";
import type { Port } from "./port.js";
import type { Remuda } from "./remuda.js";
import type { OutboxEntry } from "./types.js";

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
  for (const change of await changesOf(remuda, entry)) await dismiss(remuda, change, signal);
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

/** By client: no entry through this number is a change. Dismissing many entries then reads the outbox once. */
const unchanged = new WeakMap<Remuda, bigint>();

/** The unsent edits and reactions of an entry that can be taken back. An edit would otherwise still send its text. */
async function changesOf(remuda: Remuda, entry: bigint): Promise<bigint[]> {
  if (!remuda.session.authors || entry === 0n) return [];
  const port: Port<"outbox"> = remuda.port;
  const isOpen = ({ state }: OutboxEntry): boolean => state === "queued" || state === "failed";
  const [message] = await port.call("outbox", [entry - 1n, 1]);
  if (message?.entry !== entry || !isOpen(message) || isCompanion(message.lane)) return [];
  const changes: OutboxEntry[] = [];
  for (let after = unchanged.get(remuda) ?? 0n; ; ) {
    const page: OutboxEntry[] = await port.call("outbox", [after, PAGE_BYTES]);
    const last = page.at(-1);
    if (!last) break;
    changes.push(...page.filter(({ lane }) => isCompanion(lane)));
    after = last.entry;
    if (changes.length === 0) unchanged.set(remuda, after);
  }
  const isOwn = ({ lane, payload }: OutboxEntry): boolean => {
    const parsed = lane === companionOf(message.lane) && payload && parseData(payload, parseChange);
    return Boolean(parsed && "data" in parsed && parsed.data.message.id === message.messageId);
  };
  return changes.filter((change) => isOpen(change) && isOwn(change)).map((change) => change.entry);
}
