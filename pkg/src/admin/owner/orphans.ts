/** Finds the edits and reactions whose message is erased. A device that was offline sends those after the erasure. */
import { placeIn } from "../../access/succession/origin.js";
import type { Target } from "../../cbqs/messages/change.js";
import { isPlaced, placeOf } from "../../cbqs/messages/placed.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { companionOf, isCompanion } from "../../common/companion.js";
import { groupBy } from "../base/each.js";
import { readChanges } from "../records/read-threads.js";
import { readErasures, storeErasures } from "../state/erasure-archive.js";
import type { ErasedMessage } from "../state/erasures.js";
import type { StreamState } from "../state/state.js";
import { findLane } from "./erased-lanes.js";
import { type Details, ErasureDraft } from "./erasure-draft.js";
import { findRecords } from "./erasure-orders.js";
import { settleErasures } from "./erasures.js";
import { eraseInPredecessors } from "./inherited-erasures.js";
import type { Owner } from "./owner.js";

/** A message that changes can name. */
export type Parent = Details & Pick<ErasedMessage, "messageId">;

/** The erased messages of a lane that can have changes. */
export async function findErasedIn(owner: Owner, state: StreamState, lane: string): Promise<ErasedMessage[]> {
  const { erasedMessages = [] } = await readErasures(owner.state, state, ["messages"]);
  const parents = erasedMessages.filter((it) => it.author !== undefined && it.lane && !it.lane.isCompanion);
  const isOfLane = ([{ lane: described } = {}]: Partial<ErasedMessage>[]): boolean =>
    described !== undefined && findLane(owner.streamId, state.redirection, described)?.id === lane;
  return [...groupBy(parents, (it) => JSON.stringify(it.lane)).values()].filter(isOfLane).flat();
}

/** Adds the changes of these messages of a lane to a draft. */
export async function addOrphans(draft: ErasureDraft, remuda: Remuda, lane: string, parents: Parent[]): Promise<void> {
  const byId = groupBy(parents, ({ messageId }) => messageId);
  const parentOf = ({ id, author }: Target): Parent | undefined => byId.get(id)?.find((it) => it.author === author);
  for (const found of await readChanges(remuda, lane, (message) => parentOf(message) !== undefined))
    await draft.addChange(found, lane, parentOf(found.change.message) as Parent);
}

/** The place of the last record in a lane's companion, or an empty one. */
export async function lastChangePlace(remuda: Remuda, lane: string): Promise<string> {
  const subscription = remuda.subscribe({ lanes: [companionOf(lane)], from: { last: 1 }, onGap: "accept" });
  await subscription.caughtUp();
  const end = ((await subscription.boundary())?.lastItem ?? 0n) + 1n;
  const last = (await subscription.loadEarlier(1, { before: end })).filter(isPlaced).at(-1);
  return last ? placeOf(last) : "";
}

/** Finishes in a successor the erasures that were decided while no client could read the stream. It can be repeated. */
export async function eraseUnreadChanges(owner: Owner): Promise<void> {
  const state = await owner.state.load();
  const { erasedMessages = [] } = await readErasures(owner.state, state, ["messages"]);
  const unread = erasedMessages.flatMap((message) => {
    const place = message.isLaneUnread && placeIn(owner.streamId, state.redirection, message.position);
    return place ? [{ ...message, place }] : [];
  });
  const places = unread.map(({ place }) => place);
  const lanes = new Map((await findRecords(owner, places)).map((record) => [record?.place, record?.lane]));
  const draft = new ErasureDraft(owner, state);
  for (const [lane, parents] of groupBy(unread, ({ place }) => lanes.get(place)))
    if (lane && !isCompanion(lane)) await owner.withClient((remuda) => addOrphans(draft, remuda, lane, parents));
  if (draft.count === 0) return;
  const erasures = await draft.finish((await owner.read()).stream);
  await settleErasures(owner, await storeErasures(owner.state, erasures));
  await eraseInPredecessors(owner, erasures);
}
