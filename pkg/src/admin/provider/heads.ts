/** The provider's routes for changes and for the heads of lanes (`spec/CHANGES.md`). Their answers are unsigned hints. */
import { lineageOf } from "../../access/succession/origin.js";
import { positionOf } from "../../cbqs/messages/position.js";
import { isName, toId } from "../../common/arguments.js";
import { adminError } from "../base/error.js";
import type { StoredStream } from "../state/standing.js";
import type { Chain } from "./chain.js";
import type { StreamUsage, Target } from "./operator.js";
import type { Platform } from "./platform.js";

export const CURSOR = /^[0-9a-f]{80}$/;
const HEADS_PER_REQUEST = 1_000;
const ID = /^[0-9a-f]{64}$/;
const PLACE = /^[0-9a-f]{32}$/;

export interface Head {
  /** The lane's last application record, if the provider has seen one. */
  last?: { place: string; messageId: string; committedAtMs: number } | null;
  isDocument?: boolean;
  /** The stream's authorization generation. Absent for the first one. */
  generation?: number;
}

/** Without `lane`, the stream was deleted, or all its lanes follow. */
export interface LogEntry extends Head {
  streamId: string;
  lane?: string;
  isDeleted: boolean;
}

export interface LogPage {
  changes: LogEntry[];
  cursor: string | null;
  hasMore: boolean;
}

export async function readLog(chain: Chain, owner: string, cursor: string | null): Promise<LogPage> {
  const page = (await chain.operate("POST", "/changes", { owner, cursor })) as LogPage | null;
  const isEntry = (entry: LogEntry): boolean =>
    isHead(entry) && matches(ID, entry.streamId) && (entry.lane === undefined || matches(ID, entry.lane));
  const hasCursor = matches(CURSOR, page?.cursor) || (page?.cursor === null && page.hasMore);
  if (page && hasCursor && Array.isArray(page.changes) && page.changes.every(isEntry)) return page;
  throw adminError("admin/unreachable", `${chain.node} answered with a malformed list of changes`);
}

/** A head is null if its stream has published none, or is not this owner's. */
export async function readHeads(
  chain: Chain,
  owner: string,
  lanes: [streamId: string, lane: string][],
): Promise<(Head | null)[]> {
  if (lanes.length === 0) return [];
  const heads = (await chain.operate("POST", "/lane-heads", { owner, lanes }))?.heads;
  if (Array.isArray(heads) && heads.length === lanes.length && heads.every((it) => it === null || isHead(it)))
    return heads;
  throw adminError("admin/unreachable", `${chain.node} answered with a malformed list of heads`);
}

/** Adds the authorization generations of one owner's streams, without opening them. */
export async function addGenerations(chain: Chain, owner: string, streams: StreamUsage[]): Promise<void> {
  for (let from = 0; from < streams.length; from += HEADS_PER_REQUEST) {
    const part = streams.slice(from, from + HEADS_PER_REQUEST);
    const lanes = part.map(({ streamId }): [string, string] => [streamId, "0".repeat(64)]);
    const heads = await readHeads(chain, owner, lanes);
    for (const [index, stream] of part.entries()) if (heads[index]) stream.generation = heads[index].generation ?? 1;
  }
}

/** Opens a stream, and makes the log name it and all its lanes again. */
export async function announce({ chain, streamId }: Target): Promise<void> {
  await chain.operate("POST", `/streams/${streamId}/announce`);
}

/** Readers of the log have skipped a copy's changes until it replaced its source. A foreign provider has no log. */
export async function announceSuccessor(successor: Target): Promise<void> {
  if (!successor.chain.isIndependent) await announce(successor);
}

/** Returns a function that gives the position of a lane's last record. */
export function positionsIn({ streamId, state }: StoredStream): (head: Head) => string | null {
  const lineage = { streamId, ...lineageOf(streamId, state.redirection) };
  return ({ last }) => (last ? positionOf(lineage, last.place, last.messageId) : null);
}

/** The id of a lane that is given by name or id. */
export function resolveLane({ use }: Platform, streamId: string, lane: string): Promise<string> {
  return use((wasm) =>
    isName(lane) ? wasm.laneId({ streamId, laneNonce: wasm.nameDigest(lane.normalize()) }) : toId(lane, "lane", true),
  );
}

function isHead(head: Head | null): boolean {
  if (typeof head !== "object" || !head) return false;
  const { last, generation = 1 } = head;
  if (!Number.isSafeInteger(generation)) return false;
  return !last || (matches(PLACE, last.place) && matches(ID, last.messageId) && Number.isFinite(last.committedAtMs));
}

function matches(pattern: RegExp, value: unknown): boolean {
  return typeof value === "string" && pattern.test(value);
}
