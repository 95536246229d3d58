/** Creates the lanes of one stream in another. */
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { LaneMutation, NewLane } from "../../cbqs/types.js";
import { companionOf } from "../../common/companion.js";
import { RemudaError } from "../../common/error.js";
import { chunks, mapParallel, SESSION_REQUESTS } from "../base/each.js";
import { adminError } from "../base/error.js";

export const DEFAULT_LANE = "0".repeat(64);
/** Each of the owner's grants may create 256 lanes a minute. A copy needs a few of those to mark its ends. */
const LANES_PER_GRANT = 240;

/** The owner's client of a stream, and the source of further ones. */
interface LaneTarget {
  remuda: Remuda;
  admin: { owner: { withClient<T>(task: (remuda: Remuda) => Promise<T>): Promise<T> } };
}

export interface LaneCopy {
  from: string;
  to: string;
  isNamed: boolean;
  isClosed: boolean;
  /** The owner has deleted its document. Its copy stays empty. */
  isDeleted?: boolean;
  creation: NewLane;
}

/** Both clients must use nonces as they are given. Lanes from an interrupted run are reused. Without a target, ids stay. */
export async function copyLanes(source: Remuda, target: LaneTarget | null): Promise<LaneCopy[]> {
  if (!target) return (await mapLanes(source, source)).map((copy) => ({ ...copy, to: copy.from }));
  const copies = await mapLanes(source, target.remuda);
  await createMissing(target, copies);
  return copies;
}

export async function createMissing({ remuda, admin }: LaneTarget, copies: LaneCopy[]): Promise<void> {
  const existing = new Set<string>([DEFAULT_LANE]);
  for await (const { lane } of remuda.lanes()) existing.add(lane);
  const missing = copies.filter(({ to }) => !existing.has(to));
  const create = (client: Remuda, lanes: LaneCopy[]): Promise<unknown> =>
    mapParallel(lanes, SESSION_REQUESTS, ({ creation }) => client.createLane(creation));
  const [first = [], ...rest] = chunks(missing, LANES_PER_GRANT);
  await create(remuda, first);
  for (const lanes of rest) {
    if (remuda.ended) throw remuda.ended;
    await admin.owner.withClient((client) => create(client, lanes));
  }
}

/** The id that each lane of `source` has in `target`, whether it exists there or not. */
export async function mapLanes(source: Remuda, target: Remuda): Promise<LaneCopy[]> {
  const copies: LaneCopy[] = [{ from: DEFAULT_LANE, to: DEFAULT_LANE, isNamed: true, isClosed: false, creation: {} }];
  for await (const { lane, metadataHash, status } of source.lanes()) {
    if (lane === DEFAULT_LANE) continue;
    // A named lane carries its nonce as its metadata hash. The nonce of any other lane is unknown.
    const isNamed = (await source.laneId(metadataHash)) === lane;
    const laneNonce = isNamed ? metadataHash : lane;
    const to = await target.laneId(laneNonce);
    copies.push({ from: lane, to, isNamed, isClosed: status === "closed", creation: { laneNonce, metadataHash } });
  }
  return copies;
}

/** A companion exists with its lane, so it is neither listed nor created. */
export function withCompanions(copies: LaneCopy[]): LaneCopy[] {
  return copies.flatMap((copy) => [copy, { ...copy, from: companionOf(copy.from), to: companionOf(copy.to) }]);
}

export function decodeLaneEvent(remuda: Remuda, event: Uint8Array): Promise<{ lane: string; metadataHash: string }> {
  const port: Port<"laneEvent"> = remuda.port;
  return port.call("laneEvent", [event]);
}

/**
 * The provider's list of lanes is not signed, but each retained `LaneEventV1` is.
 * A false metadata hash would file a named lane's records under no name.
 */
export async function requireListedAsCreated(
  source: Remuda,
  listed: Map<string, LaneCopy>,
  event: Uint8Array,
): Promise<void> {
  const { lane, metadataHash: signed } = await decodeLaneEvent(source, event);
  const claimed = listed.get(lane)?.creation.metadataHash ?? signed;
  if (claimed !== signed)
    throw adminError("admin/copy-incomplete", `lane ${lane} has the metadata ${signed}, but is listed with ${claimed}`);
}

/** Call it once the copies are verified. Returns the new id of each lane by its old id. */
export async function finishLanes(target: Remuda, copies: LaneCopy[]): Promise<Record<string, string>> {
  const closed = copies.filter(({ isClosed }) => isClosed);
  await mapParallel(closed, SESSION_REQUESTS, ({ to }) => closeOnce(target, to));
  return Object.fromEntries(copies.map(({ from, to }) => [from, to]));
}

/** Resolves to null if the lane was closed already. */
export function closeOnce(remuda: Remuda, lane: string): Promise<LaneMutation | null> {
  return remuda.closeLane(lane).catch((thrown: unknown) => {
    if (RemudaError.from(thrown).code !== "provider/lane-closed") throw thrown;
    return null;
  });
}

export function isEqual(a: Uint8Array, b: Uint8Array | undefined): boolean {
  return a.length === b?.length && a.every((byte, index) => byte === b[index]);
}
