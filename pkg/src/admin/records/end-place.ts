/** Finds the end of a stream with a signature, because the protocol has no signed end marker. */
import { evidenceOf, type PlacedItem, placeOf } from "../../cbqs/messages/placed.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { storeClient } from "../../cbqs/page/store/client.js";
import type { PlaceKey } from "../../cbqs/store/types.js";
import { RemudaError } from "../../common/error.js";
import { placeKey } from "../../common/place.js";
import { type Limited, limited } from "../../common/scheduling.js";
import { adminError } from "../base/error.js";
import { randomHex } from "../base/keys.js";
import { sharedRead } from "../base/shared-read.js";
import type { StreamClass } from "../base/types.js";
import { DEFAULT_LANE, decodeLaneEvent } from "./copy-lanes.js";
import type { Goal } from "./read-lane.js";

/** A signed place that lies after every earlier record of a stream. */
export interface End {
  place: PlaceKey;
  receipt: string;
  /** On a fast stream, the checkpoint that has this place. */
  goal?: Goal;
}

/** A record of the stream's verified history. */
export interface ProvenPlace {
  place: PlaceKey;
  /** The digest of its checkpoint on a fast stream, and of its receipt on a standard one. */
  digest: string;
}

export function provenPlaceOf(record: PlacedItem): ProvenPlace {
  return { place: placeOf(record), digest: evidenceOf(record) };
}

const marks = new WeakMap<Remuda, () => Promise<End>>();
const turns = new WeakMap<Remuda, Limited>();

/**
 * Creates a lane. Its random id makes the receipt new, so every earlier record lies before it.
 * The calls that wait for one client share its next lane.
 */
export function markEnd(remuda: Remuda, streamClass: StreamClass): Promise<End> {
  const mark = marks.get(remuda) ?? sharedRead(() => createMark(remuda, streamClass));
  marks.set(remuda, mark);
  return mark();
}

async function createMark(remuda: Remuda, streamClass: StreamClass): Promise<End> {
  if (streamClass === "fast") {
    // The receipt of a fast record is not part of the stream's history, so only a checkpoint proves its place.
    const [{ place, digest }, { receipt }] = await readBack(remuda, (laneNonce) => remuda.createLane({ laneNonce }));
    return { place, receipt, goal: { place, checkpoint: digest } };
  }
  const { lane, place, receipt, isCreation } = await remuda.createLane();
  if (!isCreation) throw adminError("admin/unreachable", `it answered for the new lane ${lane} with another receipt`);
  return { place, receipt };
}

/** The place of a revocation. A stream that has no lane left gets an empty record in place of a lane's event. */
export async function endPlace(remuda: Remuda): Promise<ProvenPlace> {
  const [end] = await readBack(remuda, (nonce) =>
    remuda.createLane({ laneNonce: nonce }).catch((thrown: unknown) => {
      if (RemudaError.from(thrown).code !== "provider/lane-limit-exceeded") throw thrown;
      return remuda.send({ lane: DEFAULT_LANE, messageId: nonce, payload: new Uint8Array(), signedAtMs: null });
    }),
  );
  return end;
}

/** Finds the record that `write` makes from a random nonce, which is its lane's nonce or its message id. */
function readBack<T>(remuda: Remuda, write: (nonce: string) => Promise<T>): Promise<[ProvenPlace, T]> {
  // All calls of a client use one subscription, and each removes it at its end.
  const inTurn = turns.get(remuda) ?? limited(1);
  turns.set(remuda, inTurn);
  return inTurn(() => writeAndFind(remuda, write));
}

async function writeAndFind<T>(remuda: Remuda, write: (nonce: string) => Promise<T>): Promise<[ProvenPlace, T]> {
  const [nonce, stop, spec] = [randomHex(32), new AbortController(), { lanes: [DEFAULT_LANE], from: "now" as const }];
  const lane = await remuda.laneId(nonce);
  const events = remuda.subscribe({ ...spec, onGap: "accept", signal: stop.signal });
  const find = async (): Promise<ProvenPlace> => {
    for await (const item of events) {
      if (item.kind !== "record" && item.kind !== "standard-record") continue;
      const created =
        item.record === "lane-created" && item.payload && (await decodeLaneEvent(remuda, item.payload)).lane;
      if (created === lane || item.messageId === nonce) return provenPlaceOf(item);
    }
    throw RemudaError.client("client/closed");
  };
  const writing = events.caughtUp().then(() => write(nonce));
  const found = await Promise.all([find(), writing]).finally(() => stop.abort());
  // The next call must start at the head again, and not download the records in between.
  await remuda.subscribe(spec).remove();
  return found;
}

export async function claimedHead(remuda: Remuda, streamClass: StreamClass): Promise<PlaceKey> {
  if (streamClass === "fast") return (await storeClient(remuda).heads({ lanes: [] })).checkpoint?.place ?? "";
  // Once every record has expired, the signed floor is the end.
  const subscription = remuda.subscribe({ lanes: "all", from: { last: 1 }, onGap: "accept" });
  await subscription.caughtUp();
  const sequence = (await subscription.boundary())?.sequence ?? null;
  return sequence === null ? "" : placeKey(0, sequence);
}
