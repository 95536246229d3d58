/** What the owner's state says about a stream's place in its tenant: current, replaced, awaited or deleted. */
import { RemudaError } from "../../common/error.js";
import { adminError } from "../base/error.js";
import type { Directory } from "./directory.js";
import { awaitedBy, nextStream, withoutClosing } from "./life-cycle.js";
import type { NamedStream } from "./names.js";
import type { StreamState } from "./state.js";

export interface StoredStream {
  streamId: string;
  state: StreamState;
}

/** Follows recoveries and migrations to the stream that has the tenant's members and decisions now. */
export async function findCurrent(directory: Directory, first: string): Promise<StoredStream> {
  const visited = new Set<string>();
  for (let streamId = first; ; ) {
    const state = await directory.stream(streamId).load();
    const next = nextStream(state.life);
    visited.add(streamId);
    // A migration's target and its source name each other for a moment.
    if (!next || visited.has(next)) return { streamId, state };
    streamId = next;
  }
}

/** The current stream of a name's record, if it has any. */
export async function findCurrentOf(directory: Directory, streams: NamedStream[]): Promise<StoredStream | undefined> {
  const last = streams.at(-1);
  return last && findCurrent(directory, last.streamId);
}

const DELETED = "it was deleted";
/** The provider ends its own refusal of a deleted id with the same words. */
const NAME_TAKEN = "was deleted. Use another name or owner nonce.";

/** The refusal to create a deleted stream again. `current` is the stream in which its tenant lives on. */
export function wasDeleted(streamId: string, current?: string): RemudaError {
  return adminError(
    "admin/refused",
    `The stream ${streamId} ${NAME_TAKEN}${current ? ` Its tenant has ${current}.` : ""}`,
  );
}

/** Whether the owner has deleted the stream. A provider that merely lacks it may have lost it. */
export function isDeletion({ code, details }: RemudaError): boolean {
  if (code === "admin/refused") return Boolean(details?.endsWith(NAME_TAKEN));
  return code === "admin/no-stream" && details === DELETED;
}

/** With other `details`, the error does not count as the owner's own deletion. */
export function deletedStream(details: string = DELETED): RemudaError {
  const meaning = "The stream is gone for good, and cannot be created again. Use another name.";
  return new RemudaError({ code: "admin/no-stream", remedy: "fix-request", meaning, details });
}

export function requireNotDeleted({ life }: StreamState): void {
  if (life.phase === "deleted") throw deletedStream();
}

/** Throws unless the stream has the tenant's data. */
export function requireArrived(state: StreamState): void {
  requireNotDeleted(state);
  const awaited = awaitedBy(state.life);
  if (awaited)
    throw adminError(
      "admin/migrating",
      `the name still stands for ${awaited}, at another provider or under other keys; migrate that stream, or run \`remuda stream recover\` with --lost if it is gone`,
    );
}

/** Throws unless a decision that is stored in this state holds for the tenant. */
export function requireInCharge(state: StreamState): void {
  requireArrived(state);
  const life = withoutClosing(state.life);
  if (life.phase !== "moved") return;
  const { target, node = "its new provider" } = life.migration;
  throw adminError("admin/migrating", `it has moved to ${target} at ${node}`);
}

export function unknownStream(streamId: string): RemudaError {
  return adminError("admin/state-stale", `it has no record of ${streamId}, which was created with another state`);
}
