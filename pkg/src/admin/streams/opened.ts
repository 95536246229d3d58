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

const streams = new Map<string, WeakRef<StreamAdmin>>();
const finders = new Set<WeakRef<Finder>>();
const keptAlive = new WeakMap<object, Finder>();

export function noteOpened(stream: StreamAdmin, streamId: string = stream.streamId): void {
  if (streams.size >= MAX_STREAMS) streams.clear();
  streams.set(streamId, new WeakRef(stream));
}

/** The finder lasts as long as `set`. */
export function addFinder(set: object, finder: Finder): void {
  // Only an edge runtime lacks it. The set's first call then names that cause.
  if (typeof WeakRef !== "function") return;
  keptAlive.set(set, finder);
  for (const earlier of finders) if (!earlier.deref()) finders.delete(earlier);
  finders.add(new WeakRef(finder));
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
