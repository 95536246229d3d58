/** A state from before the end of a migration to this provider. It still takes the old stream for the tenant's. */

import { nullIfLost } from "../base/error.js";
import { recallLineage } from "../owner/stored-links.js";
import type { Platform } from "../provider/platform.js";
import { awaitedBy, awaitTenant, migrationOf, recordCopy, stopAwaiting, successorOf } from "../state/life-cycle.js";
import { findCurrentOf } from "../state/standing.js";
import { isBlank } from "../state/state.js";
import { findFirst, type OwnerOptions } from "../streams/open.js";
import { signRedirection } from "../streams/succession.js";
import { isServed } from "./recovery-source.js";
import { recordOf } from "./unfinished-recovery.js";

/** Stores that migration, if there was one. The members stay unknown, so only a recovery may call it. */
export async function adoptMigration(platform: Platform, options: OwnerOptions & { name: string }): Promise<boolean> {
  const first = await findFirst(platform, options);
  const [own, names, context] = [
    await first.state.load(),
    await first.directory.record(options.name),
    await first.chain.context(),
  ];
  if (!awaitedBy(own.life) && (!isBlank(own) || successorOf(own.life))) return false;
  const known = await names.streams();
  const old = await findCurrentOf(first.directory, known);
  const source = known.find(({ streamId }) => streamId === old?.streamId);
  if (!old || !source || source.context === context || old.state.life.phase === "deleted") return false;
  const stream = await recordOf(first);
  // A migration raises its target's generation, and then closes its source.
  if (!stream || stream.authorizationGeneration === 1n || (await isServed(first.chain, source))) return false;
  const { streamId } = first;
  const redirection = await signRedirection(first.of(old.streamId), old.state, { context, streamId }, true);
  // With `awaits`, the next call repeats these steps after an interruption.
  await first.state.change((state) => {
    state.life = awaitTenant(state.life, old.streamId);
  });
  // Only the stream's own copy has the rank and the places that its positions rest on.
  await recallLineage(first).catch(nullIfLost);
  await names.add(first.chain, stream, false);
  await first.of(old.streamId).state.change((state) => {
    const result = migrationOf(state.life)?.result ?? { records: 0, hasGap: false, lanes: {} };
    state.life = recordCopy(state.life, { target: streamId, node: first.chain.usualNode, step: "done", result });
  });
  await first.state.change((state) => {
    state.redirection ??= redirection;
    state.life = stopAwaiting(state.life);
  });
  return true;
}
