/**
 * The streams and stream sets that this process has opened. An access endpoint finds a refused user's stream here.
 * It must not pass that user to the application's `stream` function, which may create a stream.
 */
import type { RenewalToken } from "../members/renewal-token.js";
import type { Owner } from "../owner/owner.js";
import type { StreamAdmin } from "./stream.js";

/** Gives the owner of a token's stream, if the set has issued that token. */
export type Finder = (token: RenewalToken) => Promise<Owner | undefined>;

const MAX_STREAMS = 100_000;
/** Without `WeakRef`, nothing else frees the sets of an application that makes one for each request. */
const MAX_STRONG_FINDERS = 100;

interface Reference<T> {
  deref(): T | undefined;
}

const streams = new Map<string, Reference<StreamAdmin>>();
const finders = new Set<Reference<Finder>>();
const keptAlive = new WeakMap<object, Finder>();

/** Cloudflare Workers have `WeakRef` only from the compatibility date 2025-05-05. */
const hasWeakRef = typeof WeakRef === "function";

function refer<T extends object>(target: T): Reference<T> {
  return hasWeakRef ? new WeakRef(target) : { deref: () => target };
}

export function noteOpened(stream: StreamAdmin, streamId: string = stream.streamId): void {
  if (streams.size >= MAX_STREAMS) streams.clear();
  streams.set(streamId, refer(stream));
}

/** The finder lasts as long as `set`. */
export function addFinder(set: object, finder: Finder): void {
  keptAlive.set(set, finder);
  for (const earlier of finders) {
    const isSurplus = !hasWeakRef && finders.size >= MAX_STRONG_FINDERS;
    if (isSurplus || !earlier.deref()) finders.delete(earlier);
  }
  finders.add(refer(finder));
}

export function findOpened(streamId: string): StreamAdmin | undefined {
  return streams.get(streamId)?.deref();
}

/** Also finds a stream that only another server has opened. */
export async function findInSets(token: RenewalToken): Promise<Owner | undefined> {
  for (const finder of [...finders].reverse()) {
    const owner = await finder.deref()?.(token);
    if (owner) return owner;
  }
  return undefined;
}
