/**
 * Keeps a sender from appending an erased message again after a restore has lost its record.
 *
 * A sender that never got its receipt searches the successor's lane for the message's id, and sends it if it is absent.
 * The successor therefore gets an empty record with that id, which is erased like the copy of any erased message.
 */
import { currentForm, ownPosition, placeIn, prefixesOf } from "../../access/succession/origin.js";
import { copyAt } from "../../access/succession/place-map.js";
import type { Redirection } from "../../access/types.js";
import { originOfPosition } from "../../cbqs/messages/position.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { companionOf } from "../../common/companion.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { nullFor } from "../base/error.js";
import { DEFAULT_LANE } from "../records/copy-lanes.js";
import { Progress } from "../records/copy-progress.js";
import { readErasures, storeErasures } from "../state/erasure-archive.js";
import type { ErasedMessage } from "../state/erasures.js";
import { findLane } from "./erased-lanes.js";
import { findRecords } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import type { Owner } from "./owner.js";

/** Call it before the stream admits members, and after its deleted lanes were closed. It can be repeated. */
export async function replaceLostMessages(owner: Owner): Promise<void> {
  const state = await owner.state.load();
  const { redirection } = state;
  if (!redirection || owner.chain.isIndependent) return;
  const { erasedMessages = [] } = await readErasures(owner.state, state, ["messages"]);
  let lost = await findLost(owner, redirection, erasedMessages);
  while (lost.length > 0) {
    // On a standard stream, one client can use an id only once.
    const round = new Set(new Map(lost.map((message) => [message.messageId, message])).values());
    const standIns = await owner.withClient((remuda) => appendStandIns(remuda, redirection, [...round]));
    await settleErasures(owner, await storeErasures(owner.state, { erasedMessages: standIns }));
    lost = lost.filter((message) => !round.has(message));
  }
}

/** The messages of which the stream has neither a copy nor a stand-in. */
async function findLost(owner: Owner, redirection: Redirection, all: ErasedMessage[]): Promise<ErasedMessage[]> {
  const keyOf = ({ lane, messageId }: ErasedMessage): string => JSON.stringify([lane, messageId]);
  const messages = all.filter(({ lane }) => lane);
  const lost = new Set(messages.filter(({ position }) => wasLeftOut(owner.streamId, redirection, position)));
  const placed = messages.flatMap((message) => {
    const place = placeIn(owner.streamId, redirection, message.position);
    return place ? [{ message, place }] : [];
  });
  const records = await findRecords(
    owner,
    placed.map(({ place }) => place),
  );
  // A restored stream may have given the place to another record.
  for (const [index, { message }] of placed.entries())
    if ((records[index]?.messageId ?? message.messageId) !== message.messageId) lost.add(message);
  const present = new Set(messages.filter((message) => !lost.has(message)).map(keyOf));
  const missing = [...lost].filter((message) => !present.has(keyOf(message)));
  return [...new Map(missing.map((message) => [keyOf(message), message])).values()];
}

/** Whether a recovery has found no record at this position. An expired record and one beyond the maps do not count. */
export function wasLeftOut(streamId: string, redirection: Redirection, position: string): boolean {
  const origin = originOfPosition(currentForm(streamId, redirection, position));
  const generation = prefixesOf(streamId, redirection).indexOf(origin.prefix);
  // The restored backup is older than the record's stream.
  if (generation < 0) return true;
  let place: PlaceKey = origin.place;
  for (const { streamId: from } of redirection.predecessors.slice(generation)) {
    const map = redirection.places?.maps.find((it) => it.streamId === from);
    if (!map) return false;
    const copy = copyAt(map.runs, place);
    if (!copy) return map.ends !== undefined && place > map.floor && place >= map.known;
    place = copy;
  }
  return false;
}

/** A lane that is closed, or for which the stream has no room, takes no message of a member either. */
async function appendStandIns(
  remuda: Remuda,
  redirection: Redirection,
  lost: ErasedMessage[],
): Promise<ErasedMessage[]> {
  const { streamId } = remuda.session;
  const existing = new Set([DEFAULT_LANE]);
  for await (const { lane } of remuda.lanes()) existing.add(lane);
  const creations = new Map<string, Promise<unknown>>();
  const append = async ({ lane: described, messageId, atMs, askedBy }: ErasedMessage): Promise<ErasedMessage[]> => {
    const { id, creation } = (described && findLane(streamId, redirection, described)) ?? {};
    if (!id) return [];
    if (!existing.has(id) && !creations.has(id))
      creations.set(id, remuda.createLane(creation).catch(nullFor("provider/lane-limit-exceeded")));
    if ((await creations.get(id)) === null) return [];
    const lane = described?.isCompanion ? companionOf(id) : id;
    const { durable } = await remuda.append({ lane, messageId, payload: new Uint8Array() });
    const record = await durable.catch(nullFor("provider/lane-closed"));
    if (!record) return [];
    const position = ownPosition(streamId, redirection, placeKey(record.brokerEpoch, record.sequence), messageId);
    return [{ position, messageId, atMs, askedBy, lane: described }];
  };
  // An append to a full stream would wait for ever.
  const whenFull = new Progress().watch(remuda);
  return (await Promise.race([whenFull, mapParallel(lost, SMALL_REQUESTS, append)])).flat();
}
