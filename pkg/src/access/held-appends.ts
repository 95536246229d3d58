/** Turns verdicts on pages into decisions about their entries in the outbox. */

import type { HeldAction, HeldDecision, HeldEntry } from "../cbqs/held.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { AppendRecord } from "../cbqs/types.js";

const UNREADABLE = "This device no longer has the key of the stored append.";

/** An entry's content for the current stream. With a `failure`, it cannot be sent there. */
export type Content = Pick<HeldEntry, "lane" | "payload" | "sealed" | "signedAtMs"> & Pick<AppendRecord, "failure">;

/** What a client on a successor stream knows about the entries of earlier streams. */
export interface MovedEntries {
  /** Opens the entries that are still sealed for an earlier stream. */
  open(entries: HeldEntry[]): Promise<Map<bigint, Content>>;
}

/** The end of a search for an entry. A null `copy` says that the stream has never had one. */
export type SearchResult = Pick<HeldDecision, "copy" | "failure">;

export interface Verdicts {
  actionOf(page: string): HeldAction;
  /** The endpoint has just given this client its keys, so a missing one will not come. */
  hasAllKeys?: boolean;
  moved?: MovedEntries | undefined;
  /** By entry, the results of the searches that have ended. */
  copies?: ReadonlyMap<bigint, SearchResult>;
}

export function heldEntries(remuda: Remuda): Promise<HeldEntry[]> {
  const port: Port<"heldEntries"> = remuda.port;
  return port.call("heldEntries", []);
}

/** One transaction applies all decisions. Returns the entries that are still held. */
export async function decideAppends(remuda: Remuda, verdicts: Verdicts): Promise<HeldEntry[]> {
  const entries = await heldEntries(remuda);
  if (entries.length === 0) return entries;
  const { moved, hasAllKeys } = verdicts;
  const opened = await moved?.open(entries);
  const decisions: HeldDecision[] = [];
  for (const held of entries) {
    const { entry, messageId, hold } = held;
    const action = actionFor(held, verdicts);
    const isReadable = hold.streamId === remuda.session.streamId && (held.payload || hasAllKeys);
    const content = action === "release" && isReadable ? held : opened?.get(entry);
    if (content || action !== "keep")
      decisions.push({ entry, messageId, action, ...(content && rewrite(held, content, verdicts)) });
  }
  const port: Port<"decideHeld"> = remuda.port;
  await port.call("decideHeld", [decisions]);
  return decisions.length > 0 ? heldEntries(remuda) : entries;
}

function actionFor({ entry, hold, failure }: HeldEntry, { actionOf, copies }: Verdicts): HeldAction {
  if (hold.page) return actionOf(hold.page);
  const isCertain = hold.reason === "moved" || failure || copies?.has(entry);
  return isCertain && hold.reason !== "behind" ? "release" : "keep";
}

function rewrite(held: HeldEntry, content: Content, { copies }: Verdicts): Partial<HeldDecision> {
  const { entry, messageId, createdAtMs, expiresAtMs } = held;
  const { lane, payload, sealed, signedAtMs = createdAtMs } = content;
  if (!payload) return { failure: { code: `${sealed}`, meaning: UNREADABLE } };
  const record = { lane, payload, messageId, createdAtMs, expiresAtMs, signedAtMs };
  const found = copies?.get(entry);
  return { record, failure: content.failure ?? found?.failure ?? null, copy: found?.copy };
}
