/** Gives the worker the verdicts on held entries of the outbox. `crate/remuda/src/succession.rs` has the rules. */

import type { CopySearch, FormerStream, HeldAction, HeldEntry, SearchResult } from "../cbqs/held.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { RemudaError } from "../common/error.js";
import { hasCode, isInterruption } from "../common/failure.js";
import type { AccessAnswer } from "./types.js";

const LEADER_WAIT_MS = 1_000;

/** What a client on a successor stream knows about the entries of earlier streams. */
export interface MovedEntries {
  /** The earlier streams for which these entries are still sealed. */
  formersOf(entries: HeldEntry[]): Promise<FormerStream[]>;
}

export interface Verdicts {
  actionOf(page: string): HeldAction;
  /** The endpoint has just given this client its keys, so a missing one will not come. */
  hasAllKeys?: boolean;
  moved?: MovedEntries | undefined;
  /** By entry, the results of the searches that have ended. */
  found?: ReadonlyMap<bigint, SearchResult["found"]>;
}

export function heldEntries(remuda: Remuda): Promise<HeldEntry[]> {
  const port: Port<"heldEntries"> = remuda.port;
  return port.call("heldEntries", []);
}

export async function unsentAppends(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) if (entry.state !== "durable") entries.push(entry);
  return entries;
}

/** One transaction applies all verdicts. Returns the entries that are still held. */
export async function decideAppends(remuda: Remuda, given: Verdicts): Promise<HeldEntry[]> {
  const entries = await heldEntries(remuda);
  if (entries.length === 0) return entries;
  const { actionOf, hasAllKeys, moved, found } = given;
  const verdicts = entries.map(({ entry, messageId, hold }) => ({
    entry,
    messageId,
    action: hold.page ? actionOf(hold.page) : undefined,
    found: found?.get(entry),
  }));
  const port: Port<"decideHeld"> = remuda.port;
  await port.call("decideHeld", [{ verdicts, hasAllKeys, formers: await moved?.formersOf(entries) }]);
  return heldEntries(remuda);
}

/** Has the leader search a lane for its uncertain entries. `former` is the last answer for the stream before. */
export async function findCopies(
  remuda: Remuda,
  lane: string,
  answer: AccessAnswer,
  former: AccessAnswer | undefined,
): Promise<SearchResult[]> {
  const port: Port<"findCopies"> = remuda.port;
  const search: CopySearch = {
    lane,
    class: answer.class,
    issuedAtMs: answer.redirection?.issuedAtMs,
    hasFloor: answer.redirection?.places?.maps.some(({ floor }) => floor !== ""),
    formerExpiredBeforeMs: former?.facts?.expiredBeforeMs,
    formerNowMs: former?.facts?.nowMs,
  };
  for (;;) {
    try {
      return await port.call("findCopies", [search]);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const hasLeaderEnded = isInterruption(error) || hasCode(error, ["client/closed", "client/owner-*"]);
      if (remuda.ended || !hasLeaderEnded) throw thrown;
    }
    await remuda.wait(LEADER_WAIT_MS);
  }
}
