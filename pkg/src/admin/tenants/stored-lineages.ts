/** Releases up to 0.6.0 stored a tenant's predecessors only in the state. An idle tenant must not wait for a visit to get their copy. */
import { each } from "../base/each.js";
import { nullIfLost } from "../base/error.js";
import type { Owner } from "../owner/owner.js";
import { isLost, storeMissingLinks } from "../owner/stored-links.js";
import type { Directory, Summary } from "../state/directory.js";
import { isClosed } from "../state/generation.js";
import { findCurrentOf } from "../state/standing.js";
import type { StreamState } from "../state/state.js";

const PARALLEL_TENANTS = 4;

/** Stores the missing copies of all tenants at the provider. After its first full success, it costs one read. */
export async function storeLineages(directory: Directory, ownerOf: (streamId: string) => Owner): Promise<void> {
  const summary = await directory.summary();
  const { hasStoredLineages }: Summary = await summary.load();
  const names = hasStoredLineages ? [] : await directory.names.all();
  let isComplete = names.length > 0;
  await each(names, PARALLEL_TENANTS, async (name) => {
    const { streams = [] } = await (await directory.record(name)).file.load();
    const current = await findCurrentOf(directory, streams);
    if (current && lacksCopy(current.state) && !(await store(ownerOf(current.streamId)))) isComplete = false;
  });
  if (!isComplete) return;
  await summary.change((stored: Summary) => {
    stored.hasStoredLineages = true;
  });
}

/** Resolves to whether the stream needs no further attempt. It may be at another provider. */
async function store(owner: Owner): Promise<boolean> {
  if (owner.chain.isIndependent) return true;
  const stream = (await owner.chain.find(owner.streamId).catch(nullIfLost))?.stream;
  if (!stream) return false;
  if (isClosed(stream)) return true;
  await storeMissingLinks(owner, (await owner.read()).stream);
  return !lacksCopy(await owner.state.load());
}

/** The generations of most tenants show that they have never moved. */
function lacksCopy(state: StreamState): boolean {
  const { life, hasStoredLinks, redirection, generation = 1, facts } = state;
  if (life.phase !== "active" || hasStoredLinks || isLost(state)) return false;
  return redirection !== undefined || (facts?.class === "fast" && generation - 1 > facts.keyGeneration);
}
