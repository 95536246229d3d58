/** Deleting a tenant with every stream that it has had. */
import { RemudaError } from "../../common/error.js";
import { nullFor, nullIfLost } from "../base/error.js";
import type { Owner } from "../owner/owner.js";
import { announceDeletion, deleteStream } from "../provider/operator.js";
import { isClosed, requireCurrent } from "../state/generation.js";
import { markTenantDeleted, migrationOf, nextStream, successorOf, withoutClosing } from "../state/life-cycle.js";
import type { NamedStream } from "../state/names.js";
import { requireInCharge } from "../state/standing.js";
import { isBlank, type StreamState } from "../state/state.js";
import { withCopyLease } from "./copy-lease.js";
import { rediscover } from "./successor-link.js";

/**
 * - `id`: the caller means this stream, even if it has been replaced.
 * - `name`: the caller means the tenant, or the streams that a finished migration has left behind.
 * - `tenant`: the caller means the tenant.
 */
export type Selection = "id" | "name" | "tenant";

/** The streams that this process has recovered. Its code has the successor's handle too, so the earlier handle means the old stream. */
export const replacedHere: Set<string> = new Set();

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
    for (const stream of streams) if (stream.context !== context) await eraseElsewhere(owner, stream);
  });
}

function predecessorsOf({ redirection }: StreamState): string[] {
  return redirection?.predecessors.map(({ streamId }) => streamId) ?? [];
}

async function eraseAll({ chain }: Pick<Owner, "chain">, ids: string[]): Promise<void> {
  for (const streamId of new Set(ids)) await deleteStream({ chain, streamId }).catch(nullFor("admin/no-stream"));
}

/** Another provider gets the token only if it has had the same one. It may be gone for good, so a failure is only reported. */
async function eraseElsewhere({ chain }: Owner, { streamId, nodes, tokenDigest }: NamedStream): Promise<void> {
  const node = nodes?.at(-1);
  const report = (cause: string): void =>
    console.warn(
      `remuda: The earlier stream ${streamId} may remain at ${node ?? "its provider"}: ${cause}. If that provider still runs, delete the stream there.`,
    );
  if (!node || node === chain.node || tokenDigest !== (await chain.tokenDigest(streamId)))
    return report("it is another provider, with another operator token or address");
  const other = chain.at(node);
  await other
    .registry()
    .then(() => eraseAll({ chain: other }, [streamId]))
    .catch((thrown: unknown) => report(RemudaError.from(thrown).code));
}
