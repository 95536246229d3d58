/** Finds the changes that must leave the outbox with their message. */
import { companionOf, isCompanion } from "../../../common/companion.js";
import { PAGE_BYTES } from "../../../runtime/items.js";
import type { Port } from "../../page/port.js";
import type { Remuda } from "../../page/remuda.js";
import type { OutboxEntry } from "../../types.js";
import { parseChange } from "../change.js";
import { parseData } from "../message.js";

/** By client: no entry through this number is a change. Dismissing many entries then reads the outbox once. */
const unchanged = new WeakMap<Remuda, bigint>();

/** The unsent edits and reactions of an entry that can be taken back. An edit would otherwise still send its text. */
export async function unsentChangesOf(remuda: Remuda, entry: bigint): Promise<bigint[]> {
  if (entry === 0n) return [];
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
