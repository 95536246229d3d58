/** Choosing the stream that a recovery copies. */

import { invalid } from "../../common/arguments.js";
import { adminError, nullFor, nullIfLost } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import { copyOf } from "../owner/inherited-erasures.js";
import type { Owner } from "../owner/owner.js";
import { Chain } from "../provider/chain.js";
import { type Decisions, inSuccessor, loadDecisions, obey } from "../state/decisions.js";
import { isClosed } from "../state/generation.js";
import { type NamedStream, NameRecord, type StartedRecovery } from "../state/names.js";
import { findCurrent, findCurrentOf, requireNotDeleted } from "../state/standing.js";
import { isBlank, type StreamState } from "../state/state.js";
import { rediscover } from "../streams/successor-link.js";

type Source = Pick<StartedRecovery, "source" | "replaces" | "isLost">;

/** The tenant's newest stream that the provider has open. Only `lost` lets a recovery go on without one. */
export async function findSource(
  named: Owner,
  names: NameRecord,
  { lost: acceptsLoss = false, force = false },
): Promise<Source> {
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
  if (record && force) return { source: NameRecord.describe(context, record), replaces, isLost: true };
  // An earlier release let a server create the name again on an empty provider.
  const candidates = record
    ? known.slice(
        0,
        Math.max(
          0,
          known.findIndex(({ streamId }) => streamId === replaces),
        ),
      )
    : known;
  const source = candidates.find(({ streamId }) => streamId === replaces) ?? candidates.at(-1);
  if (record && (!source || state.redirection))
    throw invalid(
      "lost",
      "unset, because the provider has the stream and its data can be copied (--force gives that data up)",
      true,
    );
  if (!source)
    throw adminError("admin/no-stream", "the state has no stream of this name either; check `state` and `keys`");
  return record ? { source, isLost: true } : { source, replaces, isLost: true };
}

/** Whether the stream is open at its last address, and that is not the address of `chain`. */
export async function isServed(chain: Chain, { streamId, context, nodes }: NamedStream): Promise<boolean> {
  const node = nodes?.at(-1);
  if (!node || node === chain.usualNode || chain.isIndependent) return false;
  // Whatever else answers there, it is not the stream.
  const [read] = await Promise.allSettled([new Chain(chain.platform, { node, context }).find(streamId)]);
  return read.status === "fulfilled" && read.value !== null && !isClosed(read.value.stream);
}

/** An operator who calls a served stream lost has named the wrong provider. */
export async function requireGone(chain: Chain, stream: NamedStream): Promise<void> {
  const cause = `${stream.nodes?.at(-1)} still has the stream and it can be migrated (--force gives its data up)`;
  if (await isServed(chain, stream)) throw invalid("lost", `unset, because ${cause}`, true);
}

/** The last record that the state has of a tenant, as it applies to a later stream. */
export interface Inheritance {
  decisions: Decisions;
  predecessor: StreamState;
}

/**
 * The decisions for a stream whose recovery or migration the state has lost: those of the last predecessor that it knows.
 * They are outdated, which the stream's generation shows. Null if the stream has its own.
 */
export async function findInheritance(owner: Owner): Promise<Inheritance | null> {
  const own = await owner.state.load();
  if (own.members.length > 0 || (own.generation !== 1 && own.config)) return null;
  const later = [owner.streamId];
  for (const { streamId } of [...(own.redirection?.predecessors ?? [])].reverse()) {
    const old = await owner.of(streamId).state.load();
    if (isBlank(old)) {
      later.unshift(streamId);
      continue;
    }
    const decisions = await loadDecisions(owner.of(streamId).state, old);
    return { decisions: inSuccessor(decisions, (lane) => copyOf(lane, later)), predecessor: old };
  }
  return null;
}

/** Changes `state`, for which {@link findInheritance} has found the inheritance. */
export function inherit(state: StreamState, { decisions, predecessor }: Inheritance): void {
  const { name, indexedMembers, expiry } = predecessor;
  // The settings of an unfinished copy only made room for its records.
  if (decisions.settings.config) delete state.config;
  obey(state, decisions);
  if (name !== undefined) state.name = name;
  if (indexedMembers !== undefined) state.indexedMembers = 0;
  if (expiry) state.expiry = { createdAtMs: expiry.createdAtMs, removedBeforeMs: expiry.removedBeforeMs };
}

/** Whether the provider has the first of `ids`, and the first that it has open. */
async function findOpen(owner: Owner, ids: string[]): Promise<[boolean, StreamRecord | undefined]> {
  let [isThere, unfinished]: [boolean, StreamRecord | undefined] = [false, undefined];
  for (const id of ids) {
    const stream = (await owner.chain.find(id).catch(nullIfLost))?.stream;
    isThere ||= stream !== undefined && id === ids[0];
    if (!stream) continue;
    if (isClosed(stream)) {
      // The provider's data may be from after another recovery of this stream than the state's.
      const sibling = unfinished ? null : await rediscover(owner.of(id), stream);
      if (sibling && !ids.includes(sibling.streamId)) return [isThere, (await findOpen(owner, [sibling.streamId]))[1]];
      break;
    }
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
