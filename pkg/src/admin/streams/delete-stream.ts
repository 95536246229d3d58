/** Deleting a tenant with every stream that it has had. */
import { RemudaError } from "../../common/error.js";
import { each } from "../base/each.js";
import { adminError, nullFor, nullIfLost } from "../base/error.js";
import type { Owner } from "../owner/owner.js";
import { Chain } from "../provider/chain.js";
import { announceDeletion, deleteStream } from "../provider/operator.js";
import { isClosed, requireCurrent } from "../state/generation.js";
import { markTenantDeleted, migrationOf, nextStream, successorOf, withoutClosing } from "../state/life-cycle.js";
import type { NamedStream } from "../state/names.js";
import { requireInCharge } from "../state/standing.js";
import { isBlank, type StreamState } from "../state/state.js";
import { withCopyLease } from "./copy-lease.js";
import type { StreamAdmin } from "./stream.js";
import { rediscover } from "./successor-link.js";

/**
 * - `id`: the caller means this stream, even if it has been replaced.
 * - `name`: the caller means the tenant, or the streams that a finished migration has left behind.
 * - `tenant`: the caller means the tenant.
 */
export type Selection = "id" | "name" | "tenant";

/** A handle from before a recovery may stand for the tenant or for the old stream. Either guess could lose or keep the wrong data. */
export async function deleteByHandle(handle: StreamAdmin): Promise<void> {
  const { owner } = handle;
  const { opening } = owner;
  if (opening?.guard && !handle.isMigrationSource) return deleteSelected(owner, "tenant");
  if (opening && !opening.isByName) return deleteSelected(owner, "id");
  const latest = await handle.latest();
  if (latest === handle) return deleteSelected(owner, opening ? "name" : "id");
  const { phase } = (await latest.state.load()).life;
  // Both readings agree once the successor is old or deleted too.
  if (phase === "moved" || phase === "deleted") return deleteSelected(owner, "name");
  throw adminError("admin/stream-replaced", `the old stream is ${handle.streamId}`);
}

/** `name` is stored if the state lacks it, as that of release 0.4.0 does. */
export async function deleteSelected(found: Owner, selection: Selection, name?: string): Promise<void> {
  let owner = found;
  // A wrong token or provider must not leave a decision behind.
  await owner.chain.registry();
  const state = await owner.state.load();
  const life = withoutClosing(state.life);
  if (selection === "id" && (isBlank(state) || nextStream(life))) return deleteStream(owner);
  if (life.phase === "recovered") return deleteSelected(owner.of(life.successor), selection);
  if (selection === "name" && life.phase === "moved" && life.migration.step === "done")
    return eraseAll(owner, [owner.streamId, ...predecessorsOf(state)]);
  if (life.phase !== "deleted") {
    const stream = (await owner.read().catch(nullIfLost))?.stream;
    const successor = stream && (await rediscover(owner, stream));
    if (successor) return deleteSelected(successor, selection, name);
    // This reports a mistyped name as a missing stream.
    if (!stream && isBlank(state)) return deleteStream(owner);
    owner = await owner.withAnyState();
    if (name !== undefined && state.name === undefined) await owner.directory.names.add(name);
    const isStored = await owner.state.change((stored) => {
      if (successorOf(stored.life)) return false;
      if (stored.life.phase !== "deleted") requireInCharge(stored);
      if (stream && !isClosed(stream) && selection !== "id" && owner.state.isDurable) requireCurrent(stored, stream);
      stored.life = markTenantDeleted(stored.life);
      if (name !== undefined) stored.name ??= name;
      return true;
    });
    if (!isStored) return deleteSelected(owner, "name");
  }
  await eraseTenant(owner);
}

/** Carries out a stored deletion. The lease ends a copy that is still running, so that it leaves no stream behind. */
export function eraseTenant(owner: Owner, reach: "every provider" | "this provider" = "every provider"): Promise<void> {
  return withCopyLease(owner.state, {}, async () => {
    const state = await owner.state.load();
    const record = state.name === undefined ? undefined : await owner.directory.record(state.name);
    const { streams = [], copies = [] } = { ...(await record?.file.load()) };
    const ids = [owner.streamId, ...predecessorsOf(state), ...copies, ...streams.map(({ streamId }) => streamId)];
    const target = migrationOf(state.life)?.target;
    if (target && (await owner.of(target).state.load()).copiedFrom === owner.streamId) ids.push(target);
    await eraseAll(owner, ids);
    await announceDeletion(owner, owner.directory.address);
    if (reach === "this provider") return;
    const context = await owner.chain.context();
    const elsewhere = streams.filter((stream) => stream.context !== context);
    await each(elsewhere, 1, (stream) => eraseElsewhere(owner, stream));
  });
}

function predecessorsOf({ redirection }: StreamState): string[] {
  return redirection?.predecessors.map(({ streamId }) => streamId) ?? [];
}

async function eraseAll({ chain }: Pick<Owner, "chain">, ids: string[]): Promise<void> {
  for (const streamId of new Set(ids)) await deleteStream({ chain, streamId }).catch(nullFor("admin/no-stream"));
}

/** Throws if the other provider still has the stream afterwards. It may be gone for good, so its silence is only reported. */
async function eraseElsewhere({ chain }: Owner, stream: NamedStream): Promise<void> {
  const { streamId, context, nodes } = stream;
  const node = nodes?.at(-1);
  const cause = await tryErasing(chain, stream);
  if (!cause) return;
  const reading = node && new Chain(chain.platform, { node, context }).find(streamId);
  const found = reading ? await reading.catch(() => undefined) : undefined;
  if (found === null || found?.stream.status === "data-expired") return;
  if (found)
    throw adminError(
      "admin/operator-token",
      `the tenant is deleted here, but ${node} still has its earlier stream ${streamId} (${cause}); delete that stream there`,
    );
  console.warn(
    `remuda: The earlier stream ${streamId} may remain at ${node ?? "its provider"}: ${cause}. If that provider still runs, delete the stream there.`,
  );
}

/** Another provider gets the token only if it has had the same one. Resolves to the cause of a failure, or to null. */
async function tryErasing(chain: Chain, { streamId, nodes, tokenDigest }: NamedStream): Promise<string | null> {
  const node = nodes?.at(-1);
  if (!node || node === chain.node || tokenDigest !== (await chain.tokenDigest(streamId)))
    return "it is another provider, with another operator token or address";
  const other = chain.at(node);
  try {
    await other.registry();
    await eraseAll({ chain: other }, [streamId]);
    return null;
  } catch (thrown) {
    return RemudaError.from(thrown).code;
  }
}
