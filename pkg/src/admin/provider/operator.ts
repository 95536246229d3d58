/** The operator routes of Remuda's provider. They take the operator token, and are not part of CIP-39. */
import { RemudaError } from "../../common/error.js";
import { adminError, nullFor } from "../base/error.js";
import type { StreamClass } from "../base/types.js";
import type { Chain, ChainOptions } from "./chain.js";

/** These requests copy or rewrite whole files. */
const SLOW_TIMEOUT_MS = 3_600_000;

/** What a stream holds, in bytes. Records, snapshots, the archive and files each have a budget. */
export interface StreamUsage {
  streamId: string;
  status: "active" | "closed" | "quarantined";
  /** Why the stream is quarantined. */
  problem?: string;
  /** Absent if the stream is quarantined. */
  class?: StreamClass;
  /** The budget of records: `retainedBytesLimit`, but at least 32 GiB if that is 1 GiB or more. */
  limitBytes: number;
  /** The budget of each other kind of data: `retainedBytesLimit`. */
  otherLimitBytes: number;
  /** Records within retention, with their overhead. */
  recordBytes: number;
  /** Current and earlier snapshots. */
  snapshotBytes: number;
  /** Records of documents that are stored beyond retention. */
  archiveBytes: number;
  /** The provider's other data about the stream. */
  bookkeepingBytes: number;
  /** Files of `remuda/files`, and the whole size of each unfinished upload. */
  fileBytes: number;
  /** The size of the stream's database files. */
  diskBytes: number;
  lanes: number;
  /** @internal */
  erasureOrders: number;
  /** @internal See `generationsOf`. */
  generation?: number;
  sessions: number;
}

/** The result of `backUpProvider`. The copy is complete only if `skipped` is empty. */
export interface Backup {
  /** The copy, as a path on the provider's machine. */
  folder: string;
  /** The ids of the streams that the copy lacks. */
  skipped: string[];
  /** @internal Whether the provider has stored the owner's state with it. */
  hasState?: boolean;
}

export interface Target {
  chain: Chain;
  streamId: string;
}

export async function listStreams(chain: Chain): Promise<StreamUsage[]> {
  await chain.registry();
  return expectField<{ streams: StreamUsage[] }>(await chain.operate("GET", "/streams"), "streams").streams;
}

export async function readUsage({ chain, streamId }: Target): Promise<StreamUsage> {
  return expectField<StreamUsage>(await chain.operate("GET", `/streams/${streamId}`), "diskBytes");
}

export async function deleteStream({ chain, streamId }: Target): Promise<void> {
  await chain.operate("DELETE", `/streams/${streamId}`, undefined, SLOW_TIMEOUT_MS);
}

/** Remuda's provider tells a deleted stream from a lost one. */
export async function isDeletedAtProvider({ chain, streamId }: Target): Promise<boolean> {
  const saysDeleted = (thrown: unknown): boolean => RemudaError.from(thrown).message.includes("was deleted");
  return !chain.isIndependent && chain.operate("GET", `/streams/${streamId}`).then(() => false, saysDeleted);
}

export interface LocatedRecord {
  /** A `RecordDeliveryV1` in hexadecimal, without a proof. */
  record: string;
  /** Whether a reader has opened its lane as a document. */
  isDocument: boolean;
}

export interface LocatedFile {
  lane: string;
  /** The uploader's tag. */
  member: string;
}

interface Located {
  records: (LocatedRecord | null)[];
  files: (LocatedFile | null)[];
}

export async function locate(
  { chain, streamId }: Target,
  wanted: { places: string[] } | { files: string[] },
): Promise<Located> {
  return expectField<Located>(await chain.operate("POST", `/streams/${streamId}/locate`, wanted), "records");
}

interface OrdersResult {
  /** The time by which the data folder has no remains. It is `Infinity` on PostgreSQL. */
  goneAtMs: number;
  /** The number of all orders of the stream. */
  erasureOrders: number;
}

export async function postOrders({ chain, streamId }: Target, orders: string[]): Promise<OrdersResult> {
  const answer = await chain.operate("POST", `/streams/${streamId}/erase`, { orders }, SLOW_TIMEOUT_MS);
  const result = expectField<OrdersResult>(answer, "goneAtMs");
  return { ...result, goneAtMs: result.goneAtMs ?? Infinity };
}

export async function reopenLanes({ chain, streamId }: Target, lanes: string[]): Promise<void> {
  await chain.operate("POST", `/streams/${streamId}/reopen-lanes`, { lanes });
}

/** Changes whenever the provider or one of its nodes starts, and so after each restore. Undefined for any other provider. */
export async function lastStart(chain: Chain): Promise<number | undefined> {
  const answer = chain.isIndependent
    ? null
    : await chain.operate("GET", "/last-start").catch(nullFor("admin/operator-token"));
  return typeof answer?.id === "number" ? answer.id : undefined;
}

/** Makes the log of changes name a deleted stream, even if the provider has no trace of it. */
export async function announceDeletion({ chain, streamId }: Target, owner: string): Promise<void> {
  await chain.operate("POST", "/announce-deletion", { owner, stream: streamId });
}

export async function backUp(chain: Chain, { sealedState, withoutState }: ChainOptions): Promise<Backup> {
  await chain.registry();
  const path = withoutState ? `/backups?withoutState=${withoutState}` : "/backups";
  return expectField<Backup>(await chain.operate("POST", path, sealedState, SLOW_TIMEOUT_MS), "folder");
}

function expectField<T>(answer: Record<string, unknown> | null, field: keyof T & string): T {
  if (answer?.[field] === undefined) throw adminError("admin/unreachable", `its answer has no \`${field}\``);
  return answer as T;
}
