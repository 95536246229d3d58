/// <reference types="node" />
/** `remuda stream restore`: gathers the facts, plans, and then carries the plan out. It can be repeated. */
import { existsSync } from "node:fs";
import { mkdir, stat } from "node:fs/promises";
import { checkOwnerKeys, randomHex } from "../admin/base/keys.js";
import { planRestore, type RestorePlan } from "../admin/restore/plan.js";
import { checkUsers } from "../admin/state/members.js";
import { migrateEntries } from "../admin/state/migration.js";
import type { ChainOptions, StreamUsage } from "../admin.js";
import { storedFile } from "../node/file-names.js";
import { isDatabase } from "../platform/node/state.js";
import { shownUrl } from "./address.js";
import { ROOT_FILE, readProblems, verifyBackup } from "./backup-files.js";
import { providerOf, readOwner, report } from "./owner.js";
import { baseUrl, findServing, readHealth } from "./provider-streams.js";
import { type RecoverFlags, recoverAll } from "./recover.js";
import { databaseTarget, folderTarget, giveTo, runningTarget, type Target } from "./restore-data.js";
import { RestoreProgress } from "./restore-progress.js";
import { JOURNAL, keepAside, readSurviving, type SurvivingState, writeState } from "./restore-state.js";
import { DRILL, describeRefusal, describeStep } from "./restore-text.js";
import { readBackupState } from "./sealed-state.js";

const PROGRESS_MS = 5_000;

interface Flags extends RecoverFlags, Partial<Record<"data" | "database" | "key-file", string | undefined>> {
  "prefer-backup"?: boolean | undefined;
  undelete?: string[] | undefined;
}

/** Resolves to whether every tenant is usable. */
export async function restoreBackup(flags: Flags, folder: string): Promise<boolean> {
  const keys = checkOwnerKeys((await readOwner(flags)).keys);
  const remove = checkUsers(flags.remove ?? [], "--remove");
  await requireUnchanged(folder);
  const backup = await readBackupState(folder, keys);
  backup.delete(JOURNAL);
  const target = await targetOf(flags, folder);
  const surviving = await readSurviving(flags.state);
  requireReadable(flags, surviving, backup);
  for (const entries of [backup, surviving.entries]) await migrateEntries(entries, keys.owner);
  const serving = await findServing(surviving.entries, target.isAt);
  for (const problem of await readProblems(folder)) console.error(problem);
  try {
    const streams = await target.inspect();
    const plan = await planRestore({
      owner: keys.owner,
      backup,
      surviving: surviving.entries,
      provider: { ...streams, node: baseUrl(flags.node) },
      serving,
      remove,
      undelete: flags.undelete,
      prefersBackup: flags["prefer-backup"],
      acceptsOutdated: flags.force || flags["admit-new"],
    });
    if (plan.refusals.length > 0)
      throw new Error(`Nothing was changed.\n${plan.refusals.map(describeRefusal).join("\n")}`);
    return flags["dry-run"]
      ? printPlan(flags, plan, target)
      : await carryOut(flags, plan, target, surviving, streams.usage);
  } finally {
    await target.discard();
  }
}

async function requireUnchanged(backup: string): Promise<void> {
  const { damaged, missing, unlisted } = await verifyBackup(backup);
  const [changed] = [...damaged, ...missing];
  if (changed) throw new Error(`The backup's file ${JSON.stringify(changed)} has changed. Restore another backup.`);
  if (unlisted[0]) throw new Error(`The file ${JSON.stringify(unlisted[0])} is not part of the backup. Move it out.`);
  if (!existsSync(storedFile(backup, ROOT_FILE))) throw new Error(`${backup} is not from \`remuda stream backup\`.`);
}

function requireReadable(flags: Flags, { damaged }: SurvivingState, backup: Map<string, string>): void {
  const key = damaged.find((it) => !flags["prefer-backup"] || !backup.has(it));
  if (!key) return;
  const fix = backup.has(key) ? "add --prefer-backup" : "move that entry out";
  throw new Error(
    `The entry ${key} of --state is damaged, and may have had a removal. Pass --remove USER for each user who has left since the backup, and ${fix}.`,
  );
}

async function targetOf(flags: Flags, backup: string): Promise<Target> {
  const { data, database, node } = flags;
  if (data && database) throw new Error("Pass --data or --database, not both.");
  const health = await readHealth(node);
  const provider = providerOf(flags);
  const place = data || database;
  if (!place && health?.restored) return runningTarget(backup, provider);
  if (!place)
    throw new Error(
      `Pass the provider's --data FOLDER, or its --database URL and --key-file FILE. If it is on another machine, start it at ${shownUrl(node)} on a copy of the backup.`,
    );
  if (health?.status === "ok" || health?.status === "degraded" || health?.code === "storage-failed")
    throw new Error(
      `A provider is running at ${shownUrl(node)}. Stop it first, because two would fork every stream. ${DRILL}`,
    );
  const source = { backup, provider: { ...provider, token: provider.token || randomHex(32) } };
  return data
    ? folderTarget(source, data, [flags.keys, flags.state], flags.force === true)
    : databaseTarget(source, place, flags["key-file"]);
}

function printPlan(flags: Flags, { steps, unnamed }: RestorePlan, target: Target): boolean {
  report(flags, { steps, unnamed }, steps.map((step) => describeStep(step, target.description)).join("\n"));
  for (const streamId of unnamed) console.error(`Neither state has a name for ${streamId}.`);
  console.error("This was a dry run. Nothing has changed.");
  return unnamed.length === 0;
}

async function carryOut(
  flags: Flags,
  plan: RestorePlan,
  target: Target,
  surviving: SurvivingState,
  usage: StreamUsage[],
): Promise<boolean> {
  const { steps, changes } = plan;
  for (const step of steps) if (step.step !== "recover") console.error(describeStep(step, target.description));
  const isFolder = !isDatabase(flags.state);
  const stateUser = await stat(existsSync(flags.state) ? flags.state : flags.keys);
  let isUsable = false;
  try {
    if (isFolder) await mkdir(flags.state, { recursive: true }).then(() => giveTo(stateUser, flags.state));
    if (surviving.damaged.length > 0 || steps.some(({ step }) => step === "keep-aside"))
      console.error(`A copy of the earlier state is set aside in ${await keepAside(surviving)}.`);
    await target.place();
    await writeState(surviving, changes);
    isUsable = await target.serve((provider) => recoverPlanned(flags, plan, usage, provider));
  } finally {
    await target.finish(isUsable);
    if (isFolder) await giveTo(stateUser, flags.state);
  }
  if (steps.some((step) => step.step === "choose-state" && step.from === "backup"))
    console.error("Repeat the removals, deletions and settings that were made after the backup.");
  if (flags.data || flags.database)
    console.error(`Start the provider${isUsable ? " and your servers" : ", and run the commands above"}.`);
  return isUsable;
}

async function recoverPlanned(
  flags: Flags,
  { steps }: RestorePlan,
  usage: StreamUsage[],
  provider: ChainOptions,
): Promise<boolean> {
  const recoveries = steps.filter((step) => step.step === "recover");
  const usageById = new Map(usage.map((it) => [it.streamId, it]));
  const progress = new RestoreProgress();
  for (const { name, action, source = "" } of recoveries)
    progress.add(name, action === "copy" ? usageById.get(source) : undefined);
  const startedAtMs = performance.now();
  const print = (): void => console.error(progress.describe(performance.now() - startedAtMs));
  const timer = setInterval(print, PROGRESS_MS);
  try {
    return await recoverAll(flags, {
      ...provider,
      usualNode: flags.node,
      force: false,
      planned: new Map(recoveries.map(({ name, action }) => [name, action])),
      onTenantProgress: (name, copied) => progress.advance(name, copied),
      onTenant({ name }) {
        progress.finish(name);
        print();
      },
    });
  } finally {
    clearInterval(timer);
  }
}
