/**
 * The one procedure that hands a tenant to another stream: lock, copy, redirect and close.
 * A migration and a recovery only choose the streams and the route between them. A restore ends with a recovery.
 *
 * The state of `current` has the next step, so a later call continues there. Hold that state's copy lease.
 */
import { invalid } from "../../common/arguments.js";
import { inheritAdminKey } from "../members/admin-key.js";
import { inheritAuthors } from "../owner/authors.js";
import { eraseBeforeCopy } from "../owner/inherited-erasures.js";
import type { Owner } from "../owner/owner.js";
import { announceSuccessor } from "../provider/heads.js";
import { hasChanged, loadDecisions } from "../state/decisions.js";
import { type Migration, migrationOf, recordCopy, replaceBy, successorOf } from "../state/life-cycle.js";
import { requireNotDeleted } from "../state/standing.js";
import type { MigrationResult, Places, StreamState } from "../state/state.js";
import type { StreamAdmin } from "./stream.js";
import { succeed } from "./succession.js";

export interface Handover {
  /** The stream that has the tenant's decisions. */
  current: Owner;
  /** The stream that is copied. It is an earlier one than `current` if a backup predates that. */
  source: Owner;
  sourceStatus: "open" | "closed" | "lost";
  target: StreamAdmin;
  /** A recovery's successor takes over the handles of `current`. A migration's target has its own. */
  purpose: "migration" | "recovery";
  /** Voids the members' grants, and stores the step `copy` unless this target has one. */
  lock(): Promise<void>;
  copy(): Promise<{ result: MigrationResult; places: Places }>;
  /** Gives the target its name and its settings. `old` is the state of `current`. */
  configure(old: StreamState): Promise<void>;
  /** Makes the application or the tenant's name lead to the target. */
  redirect(): Promise<unknown>;
  /** Closes an open source. */
  close(): Promise<void>;
}

export async function handOver(handover: Handover): Promise<MigrationResult> {
  const { current, source, sourceStatus, target } = handover;
  await handover.lock();
  const progress = migrationOf((await current.state.load()).life);
  if (!progress) throw invalid("from", "a stream whose migration is not cancelled meanwhile", source.streamId);
  const advance = (step: Migration["step"]): Promise<void> =>
    current.state.change((state) => {
      requireNotDeleted(state);
      state.life = recordCopy(state.life, Object.assign(progress, { step }));
    });
  if (!progress.result) {
    for (const { state } of new Set([current, source]))
      await inheritAuthors((await state.load()).authors, target.state);
    if (sourceStatus === "open") await eraseBeforeCopy(source, current);
    ({ result: progress.result, places: progress.places } = await handover.copy());
    await advance("redirect");
  }
  if (progress.step === "redirect") {
    await passDecisions(handover, progress.result);
    await handover.redirect();
    await announceSuccessor(target.owner);
    await advance("close");
  }
  if (progress.step === "close") {
    if (sourceStatus === "open") await handover.close();
    if (sourceStatus !== "lost") await inheritAdminKey(source, target.owner);
    await advance("done");
  }
  return progress.result;
}

/** A decision that is stored meanwhile must reach the target too, so it repeats until there is none. */
async function passDecisions(handover: Handover, { lanes: copies }: MigrationResult): Promise<void> {
  const { current, source, target, purpose } = handover;
  // An application's own copy maps no lanes.
  const lanes = { copies, isCopiedById: purpose === "recovery" || Object.keys(copies).length > 0 };
  for (let isDone = false; !isDone; ) {
    const old = await current.state.load();
    if (successorOf(old.life)) return;
    const decisions = await loadDecisions(current.state, old);
    // Lane ids and places continue those of the stream that was copied.
    const copied = source === current ? old : await source.state.load();
    if (source !== current) decisions.deletedLanes = (await loadDecisions(source.state, copied)).deletedLanes;
    await handover.configure(old);
    if (handover.sourceStatus === "open") await inheritAdminKey(source, target.owner);
    const name = purpose === "recovery" ? (await target.state.load()).name : old.name;
    await succeed(source, Object.assign({}, old, { name, redirection: copied.redirection }), target, {
      decisions,
      lanes,
    });
    isDone = await current.state.change((state) => {
      requireNotDeleted(state);
      if (hasChanged(old, state)) return false;
      // From here on, every server that shares the state serves the successor.
      if (purpose === "recovery") state.life = replaceBy(state.life, target.streamId);
      return true;
    });
  }
}
