/**
 * Replacing the key that signs a stream's grants (§5).
 *
 * A reader accepts a snapshot whose grant was signed by the current admin key, or by the admin key at the snapshot's
 * checkpoint. A snapshot that was made under one key, for a checkpoint under an earlier key, would have neither after
 * the next rotation. Such snapshots are first published again at a new checkpoint.
 */
import type { Remuda } from "../../cbqs/page/remuda.js";
import { type StoreClient, storeClient } from "../../cbqs/page/store/client.js";
import type { Checkpoint, OpenedSnapshot } from "../../cbqs/store/types.js";
import { invalid } from "../../common/arguments.js";
import { concatenate } from "../../common/concatenate.js";
import { RemudaError } from "../../common/error.js";
import { pack } from "../../documents/content.js";
import { documentError } from "../../documents/error.js";
import { markEntries } from "../../documents/proof-mark.js";
import { mapParallel } from "../base/each.js";
import { adminError } from "../base/error.js";
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "../owner/owner.js";
import { TIMEOUT_MS } from "../provider/chain.js";
import { indexesOf, LaneStore, PARALLEL_DOCUMENTS } from "../records/archive.js";
import { readLane, recordsOf } from "../records/read-lane.js";
import { noteAdminKey } from "../state/facts.js";
import type { StateFile } from "../state/state.js";
import { submitAccounted } from "./revocation.js";

/** The result of `StreamAdmin.rotateAdminKey`. */
export interface AdminKeyRotation {
  /** The public key that the stream names now. */
  adminKey: string;
  /** False if the stream already named it. */
  isChanged: boolean;
  /** The lanes whose snapshots were published again. */
  republished: string[];
}

export async function rotateAdminKey(
  owner: Owner,
  file: StateFile,
  { now = false }: { now?: boolean },
): Promise<AdminKeyRotation> {
  if (typeof now !== "boolean") throw invalid("now", "true or false", now);
  // Keys that were never renewed must not look like a rotation.
  if (!owner.hasEarlierAdminSeeds)
    throw invalid("keys", "from `withNewAdminKey` or `remuda stream new-admin-key`", "keys with one admin seed");
  const [{ stream }, { adminKey }] = await Promise.all([owner.read(), owner.publicKeys()]);
  if (stream.adminKey === adminKey) {
    // An earlier call may have lost the provider's answer.
    await file.change((state) => noteAdminKey(state, adminKey));
    return { adminKey, isChanged: false, republished: [] };
  }
  const mayHaveSnapshots = !now && stream.deliveryClass === "fast";
  const republished = mayHaveSnapshots
    ? await owner.withClient((remuda) => secureSnapshots(owner, remuda, stream))
    : [];
  const { streamId } = owner;
  await file.exclusive((change) =>
    submitAccounted(owner, change, { type: "UpdateStream", streamId, adminKey, bumpAuthorizationGeneration: true }),
  );
  if ((await owner.read()).stream.adminKey !== adminKey) throw adminError("admin/not-finalized");
  return { adminKey, isChanged: true, republished };
}

async function secureSnapshots(owner: Owner, remuda: Remuda, stream: StreamRecord): Promise<string[]> {
  const client = storeClient(remuda);
  let checkpoint: Promise<void> | undefined;
  const republished = await mapParallel(await lanesWithSnapshots(remuda, client), PARALLEL_DOCUMENTS, async (lane) => {
    const archive = new LaneStore(client, lane);
    const file = await client.getSnapshot(lane);
    const snapshot = file && (await archive.open(file));
    // A snapshot that nobody can open today has nothing to lose.
    if (!file || !snapshot || snapshot instanceof RemudaError) return [];
    const then = await streamAt(owner, snapshot.end);
    const generation = await owner.chain.platform.use((wasm) => wasm.snapshotGeneration(file));
    if (then && (then.adminKey === stream.adminKey || generation <= then.authorizationGeneration)) return [];
    checkpoint ??= awaitCheckpointUnder(owner, remuda, stream.adminKey);
    await checkpoint;
    await republish(archive, snapshot);
    return [lane];
  });
  return republished.flat();
}

async function lanesWithSnapshots(remuda: Pick<Remuda, "lanes">, client: StoreClient): Promise<string[]> {
  const all: string[] = [];
  for await (const { lane } of remuda.lanes()) all.push(lane);
  return (await indexesOf(client, all)).filter(({ snapshot }) => snapshot).map(({ lane }) => lane);
}

/** An idle stream has no checkpoint under its present admin key. The event of a new lane makes one. */
async function awaitCheckpointUnder(owner: Owner, remuda: Remuda, adminKey: string): Promise<void> {
  const hasCheckpoint = async (): Promise<boolean> => {
    const { checkpoint } = await storeClient(remuda).heads({ lanes: [] });
    return checkpoint !== null && (await streamAt(owner, checkpoint))?.adminKey === adminKey;
  };
  if (await hasCheckpoint()) return;
  await remuda.createLane();
  for (const endMs = performance.now() + TIMEOUT_MS; !(await hasCheckpoint()); await remuda.wait(100))
    if (performance.now() > endMs) throw adminError("admin/unreachable", "it signed no new checkpoint");
}

/** The content of a snapshot is a list of records, so later records extend it. */
async function republish(store: LaneStore, snapshot: OpenedSnapshot): Promise<void> {
  const { checkpoint: end } = await store.index();
  const { batches, lastLost, mark } = await readLane(store, end, null, snapshot.end);
  const entries = recordsOf(store, batches);
  if (lastLost > snapshot.end.place || !end) {
    const fix = "restore that document first, or rotate with `now`";
    throw documentError("client/history-missing", `lane ${store.lane} needs a new snapshot; ${fix}`);
  }
  // The snapshot's own marks stay in its content.
  const marks = markEntries(mark);
  await store.publish(concatenate([snapshot.content, pack([...entries, ...marks])]), end);
}

/** The stream's record at the block of a checkpoint; undefined if the node has pruned that block. */
async function streamAt({ chain, streamId }: Owner, { receipt }: Checkpoint): Promise<StreamRecord | undefined> {
  return (await chain.find(streamId, await chain.platform.use((wasm) => wasm.checkpointBlock(receipt))))?.stream;
}

/**
 * A stream's admin key may have been rotated since its copy was created. The replaced key must not work there.
 * A rotation can succeed until the stream is closed, so a copy calls this before its redirection and again after the close.
 * Throws `admin/wrong-key` if this process lacks the new key.
 */
export async function inheritAdminKey(from: Owner, to: Owner): Promise<void> {
  const { stream: source } = await from.read();
  await from.adminSeed(source);
  if (!to.hasEarlierAdminSeeds) return;
  const [target, { adminKey }] = await Promise.all([to.read(), to.publicKeys()]);
  if (source.adminKey === adminKey && target.stream.adminKey !== adminKey) await rotateAdminKey(to, to.state, {});
}
