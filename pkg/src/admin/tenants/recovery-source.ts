/** Choosing the stream that a recovery copies. */
import { invalid } from "../../common/arguments.js";
import { adminError, nullFor, nullIfLost } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "../owner/owner.js";
import { isClosed } from "../state/generation.js";
import { NameRecord, type StartedRecovery } from "../state/names.js";
import { findCurrent, findCurrentOf, requireNotDeleted } from "../state/standing.js";
import { isBlank } from "../state/state.js";

type Source = Pick<StartedRecovery, "source" | "replaces" | "isLost">;

/** The tenant's newest stream that the provider has open. Only `acceptsLoss` lets a recovery go on without one. */
export async function findSource(named: Owner, names: NameRecord, acceptsLoss: boolean): Promise<Source> {
  const [context, known] = await Promise.all([named.chain.context(), names.streams()]);
  const own = await findCurrent(named.directory, named.streamId);
  const { streamId: replaces, state } = (isBlank(own.state) && (await findCurrentOf(named.directory, known))) || own;
  requireNotDeleted(state);
  if ((state.name ?? names.name.normalize()) !== names.name.normalize())
    throw invalid("name", `${JSON.stringify(state.name)}, to which the stream has moved`, names.name);
  const earlier = state.redirection?.predecessors.map(({ streamId }) => streamId) ?? [];
  const [isThere, record] = await findOpen(named, [replaces, ...earlier.reverse()]);
  if (record && (!acceptsLoss || record.streamId !== replaces))
    return { source: NameRecord.describe(context, record), replaces, isLost: false };
  if (!acceptsLoss) throw adminError("admin/stream-lost", isThere ? "it is closed" : "it is missing or quarantined");
  // An earlier release let a server create the name again on an empty provider.
  const candidates = record ? known.filter(({ streamId }) => streamId !== replaces) : known;
  const source = candidates.find(({ streamId }) => streamId === replaces) ?? candidates.at(-1);
  if (record && (!source || state.redirection))
    throw invalid("lost", "unset, because the provider has the stream and its data can be copied", true);
  if (!source)
    throw adminError("admin/no-stream", "the state has no stream of this name either; check `state` and `keys`");
  return record ? { source, isLost: true } : { source, replaces, isLost: true };
}

/** Whether the provider has the first of `ids`, and the first that it has open. */
async function findOpen({ chain }: Owner, ids: string[]): Promise<[boolean, StreamRecord | undefined]> {
  let [isThere, unfinished]: [boolean, StreamRecord | undefined] = [false, undefined];
  for (const id of ids) {
    const stream = (await chain.find(id).catch(nullIfLost))?.stream;
    isThere ||= stream !== undefined && id === ids[0];
    if (!stream) continue;
    if (isClosed(stream)) break;
    // A finished copy has a later generation. This backup was made during the copy.
    if (stream.authorizationGeneration > 1n || id === ids.at(-1)) return [isThere, stream];
    unfinished ??= stream;
  }
  return [isThere, unfinished];
}

/**
 * Throws `admin/wrong-key` unless the keys can manage the source. Returns the current admin key if the source must
 * get it first, because the backup names a replaced key whose seed is gone.
 */
export async function needsCurrentKey(source: Owner, current: Owner, record: StreamRecord): Promise<string | null> {
  if (record.owner !== source.directory.address)
    throw adminError(
      "admin/wrong-key",
      "the backup predates these keys; recover with the earlier ones, then migrate again",
    );
  await source.requireRoot(record);
  if (await source.adminSeed(record).catch(nullFor("admin/wrong-key"))) return null;
  const [{ facts }, { adminKey }] = await Promise.all([current.state.load(), source.publicKeys()]);
  if (facts?.adminKey !== adminKey) await source.adminSeed(record);
  return adminKey;
}
