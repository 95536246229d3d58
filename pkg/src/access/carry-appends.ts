/** Hands the outbox of an earlier stream to its successor, with the ids of the appends that were sent. */

import type { HeldEntry } from "../cbqs/held.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { OutboxEntry } from "../cbqs/types.js";
import { placeKey } from "../common/place.js";
import type { Content } from "./held-appends.js";
import type { IsCopied } from "./migration/copied-appends.js";
import type { Moves } from "./place-map.js";
import type { Sent, SentMethods } from "./types.js";
import { announceHeld } from "./watch-held.js";

export const DEFAULT_LANE = "0".repeat(64);
const NO_LANE = "The lane of this append has no known successor. Append it again to a lane of the new stream.";

/** The name, or else the new id, of a lane of the earlier stream. */
export type LaneOf = (lane: string) => string | undefined;

/** `successorOf` gives the new id of a lane without a name, if that is known. */
export async function appendedLanes(old: Remuda, successorOf: LaneOf): Promise<LaneOf> {
  const names = new Map([[DEFAULT_LANE, DEFAULT_LANE]]);
  for (const name of await old.session.table("lane").names()) names.set(await old.lane(name), name);
  return (lane) => names.get(lane) ?? successorOf(lane);
}

export async function takeOverOutbox(old: Remuda, remuda: Remuda, laneOf: LaneOf, isCopied: IsCopied): Promise<void> {
  const kept: bigint[] = [];
  const repeated: bigint[] = [];
  for (const unsent of await unsentAppends(old)) {
    const successor = laneOf(unsent.lane);
    if (!successor || !unsent.payload) kept.push(unsent.entry);
    else if (await isCopied(unsent, successor)) repeated.push(unsent.entry);
  }
  const source: Port<"outboxAddress"> = old.port;
  const target: Port<"takeOverOutbox"> = remuda.port;
  const count = await target.call("takeOverOutbox", [await source.call("outboxAddress", []), kept, repeated]);
  // The tickets of a tab on the old stream can no longer end there.
  if (count > 0) announceHeld(remuda, old.session.streamId);
}

export async function unsentAppends(remuda: Remuda): Promise<OutboxEntry[]> {
  const entries: OutboxEntry[] = [];
  for await (const entry of remuda.outbox()) if (entry.state !== "durable") entries.push(entry);
  return entries;
}

/** The content of an earlier stream's entry, for the successor. */
export function movedContent(entry: HeldEntry, laneOf: LaneOf): Content {
  const lane = laneOf(entry.lane);
  return lane ? { ...entry, lane } : { ...entry, failure: { code: "client/stream-changed", meaning: NO_LANE } };
}

/** Passes on the message ids that a folder knows, except those of records that a restore has lost. */
export async function carrySent(old: Remuda, remuda: Remuda, laneOf: LaneOf, moves: Moves): Promise<void> {
  const [source, target] = [sentMethods(old), sentMethods(remuda)];
  if (!source || !target || !moves.isKnown) return;
  const lanes = new Map<string, string | undefined>();
  for (
    let page = await source.listSent(null);
    page.length > 0;
    page = await source.listSent(page.at(-1)?.entry ?? null)
  ) {
    const kept: Sent[] = [];
    for (const sent of page) {
      const { message, record } = sent;
      const oldLane = message.slice(0, 64);
      if (!lanes.has(oldLane)) {
        const lane = laneOf(oldLane);
        lanes.set(oldLane, lane && (await remuda.lane(lane)));
      }
      const place = sent.place ?? placeKey(record.brokerEpoch, record.sequence);
      // An inherited record's evidence is of a still earlier stream.
      const isLost = moves.isLost(place, sent.place === undefined ? record.evidence : null);
      if (lanes.get(oldLane) && !isLost)
        kept.push({ ...sent, message: lanes.get(oldLane) + message.slice(64), place: moves.at(place) ?? "" });
    }
    await target.rememberSent(kept);
  }
}

/** Null in a browser, which remembers no message ids. */
function sentMethods({ session, port }: Pick<Remuda, "session"> & { port: Port<never> }): SentMethods | null {
  if (session.store.profile === globalThis) return null;
  return {
    listSent: (before) => port.call("listSent" as never, [before] as never),
    rememberSent: (sent) => port.call("rememberSent" as never, [sent] as never),
  };
}
