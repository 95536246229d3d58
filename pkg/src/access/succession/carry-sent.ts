/** In Node, a folder remembers the ids of the appends that it has sent. A successor stream inherits them. */

import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { placeKey } from "../../common/place.js";
import type { Sent, SentMethods } from "../types.js";
import type { LaneOf } from "./former-stream.js";
import type { Moves } from "./place-map.js";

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
        const lane = await laneOf(oldLane);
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
