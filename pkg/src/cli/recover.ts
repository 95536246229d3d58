/// <reference types="node" />
/** `remuda stream recover`. */
import { createInterface } from "node:readline/promises";
import { mapParallel, SMALL_REQUESTS } from "../admin/base/each.js";
import { nullIfLost } from "../admin/base/error.js";
import type { CopyProgress, MigrationResult, RecoverTenantsOptions, RecoveryPlan, TenantRecovery } from "../admin.js";
import { listStreams, readStream, recoverStream, recoverTenants } from "../admin.js";
import { invalid, isName, toId } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { type OwnerValues, readOwner, report, tenantsById } from "./owner.js";

const PROGRESS_MS = 5_000;
const LOSSES = ["admin/no-stream", "admin/stream-lost", "admin/stream-quarantined"];
const STEPS = {
  copy: "Records copied",
  verify: "Records verified",
  documents: "Document updates copied",
  files: "Files copied",
};

export interface RecoverFlags extends OwnerValues {
  json?: boolean | undefined;
  yes?: boolean | undefined;
  lost?: boolean | undefined;
  force?: boolean | undefined;
  authors?: boolean | undefined;
  "admit-new"?: boolean | undefined;
  "dry-run"?: boolean | undefined;
  add?: string[] | undefined;
  remove?: string[] | undefined;
}

export async function recover(flags: RecoverFlags, stream: string): Promise<number> {
  const { yes, lost = false, add = [], remove = [], "dry-run": isDryRun, json } = flags;
  const owner = await readOwner(flags);
  const name = isName(stream) ? stream : (await tenantsById(flags, stream)).get(toId(stream, "NAME"))?.name;
  if (name === undefined) throw invalid("NAME", "a name, or an id that `remuda stream list` shows", stream);
  const recovery = { ...owner, ...switchesOf(flags), name, lost, add, remove, onProgress: progressPrinter() };
  if (isDryRun) {
    const { lanes: _, ...forecast } = await recoverStream({ ...recovery, dryRun: true }).catch(nameFlag);
    console.error(describePlan(forecast));
    report({ json }, forecast, `A recovery would copy ${describeCounts(forecast)}.`);
    console.error(`${describeLosses(forecast)}This was a dry run. Nothing has changed.`);
    return 0;
  }
  const confirm = async (plan: RecoveryPlan): Promise<boolean> => {
    console.error(describePlan(plan));
    return yes || (await ask());
  };
  const { stream: successor, lanes: _, ...result } = await recoverStream({ ...recovery, confirm }).catch(nameFlag);
  const { streamId } = successor;
  report({ json }, { streamId, ...result }, `The new stream ${streamId} has ${describeCounts(result)}.`);
  console.error(
    `${describeLosses(result)}Recovered. Members bring their documents and unsent appends when they next connect. Make a backup now.`,
  );
  return 0;
}

/** Resolves to whether every stream of these keys was covered. */
export async function recoverAll(flags: RecoverFlags, provider: Partial<RecoverTenantsOptions> = {}): Promise<boolean> {
  const { yes, lost = false, add, remove = [], "dry-run": isDryRun } = flags;
  if (add) throw new Error("--add does not apply to --all. Use `add-member` for each tenant afterwards.");
  if (flags.authors) throw new Error("--authors does not apply to --all. Each tenant keeps its setting.");
  const owner = { ...(await readOwner(flags)), ...switchesOf(flags), ...provider };
  let tenants: TenantRecovery[] = [];
  const confirm = async (plan: TenantRecovery[]): Promise<boolean> => {
    tenants = plan;
    console.error(
      plan.map((tenant) => `${describeTenant(tenant)}${describeMembers(tenant)}`).join("\n") ||
        "Neither the state nor the provider has a tenant.",
    );
    console.error("The state may predate a removal. Correct the lists with --remove USER.");
    if (plan.some(({ admitsNew }) => admitsNew === false))
      console.error("Refused users need `add-member`. If --remove names every removed user, pass --admit-new instead.");
    return !isDryRun && (yes || (await ask()));
  };
  const isRestored = (name: string): boolean => provider.planned?.get(name) === "copy";
  const causeOf = ({ name, error }: TenantRecovery): string | undefined =>
    // The library's advice for these errors would give the restored data up.
    error && isRestored(name) && LOSSES.includes(error.code)
      ? `${error.code}: its restored stream cannot be opened`
      : error?.message;
  const describeTenant = (tenant: TenantRecovery): string =>
    `${tenant.action.padEnd(7)}${JSON.stringify(tenant.name)}${tenant.error ? ` (${causeOf(tenant)})` : ""}`;
  const onTenant = (tenant: TenantRecovery): void => {
    console.error(`${describeTenant(tenant)}: ${tenant.error ? "failed" : "done"}`);
    provider.onTenant?.(tenant);
  };
  tenants = await recoverTenants({ ...owner, lost, remove, confirm, onTenant }).catch((thrown: unknown) => {
    if (isDryRun && RemudaError.from(thrown).code === "admin/not-confirmed") return tenants;
    throw thrown;
  });
  const named = await tenantsById(flags);
  const others = (await listStreams(owner)).filter(
    ({ streamId, status }) => status !== "closed" && !named.has(streamId),
  );
  const own = await mapParallel(others, SMALL_REQUESTS, async ({ streamId }) => {
    const record = await readStream({ ...owner, streamId }).catch(nullIfLost);
    return !record || record.stream.owner === owner.keys.owner ? [streamId] : [];
  });
  const unnamed = own.flat();
  const results = tenants.map(({ result, ...tenant }) => ({
    ...tenant,
    ...result,
    lanes: undefined,
    error: causeOf(tenant),
  }));
  const failed = tenants.filter(({ error }) => error).length;
  const count = (action: string): number => tenants.filter((it) => it.action === action && !it.error).length;
  const summary = `Copied: ${count("copy")}. Lost: ${count("lost")}. Deleted or closed: ${count("delete") + count("close")}. Skipped: ${count("skip")}. Failed: ${failed}.`;
  report(flags, { tenants: results, unnamed }, summary);
  for (const tenant of tenants) {
    const { name, error } = tenant;
    if (!error) continue;
    const next = nextCommand(name, error, flags, isRestored(name));
    console.error(`${JSON.stringify(name)} is not recovered: ${causeOf(tenant)}\n  ${next}`);
  }
  for (const streamId of unnamed)
    console.error(
      `The state has no name for ${streamId}. Your server logs that id when the tenant is visited. With its name and members, and --authors if it has them, run:\n  remuda stream recover NAME --add USER --yes\nIf it belongs to no tenant, see docs/operate/backup.md.`,
    );
  console.error(isDryRun ? "This was a dry run. Nothing has changed." : "Make a new backup next.");
  return failed + unnamed.length === 0;
}

/** The library's error names its own option. */
function nameFlag(cause: unknown): never {
  if (RemudaError.from(cause).code !== "client/authors-off") throw cause;
  throw new Error("client/authors-off: The stream has signed records. Run this command again with --authors.", {
    cause,
  });
}

function switchesOf({ force = false, authors = false, "admit-new": admitNew = false }: RecoverFlags) {
  return { force, authors, admitNew };
}

function nextCommand(
  name: string,
  { code }: RemudaError,
  { remove = [], lost, "admit-new": admitNew }: RecoverFlags,
  isRestored: boolean,
): string {
  const command = (action: string, ...flags: string[]): string =>
    ["remuda", "stream", action, name, ...flags, "--yes"].map(shellWord).join(" ");
  const flags = [...remove.flatMap((user) => ["--remove", user]), ...(admitNew ? ["--admit-new"] : [])];
  const [again, asLost] = [command("recover", ...flags), command("recover", ...flags, "--lost")];
  if (isRestored && code === "admin/stream-closed")
    return `If you had closed it: ${command("close")}\n  Otherwise restore an earlier backup.`;
  if (isRestored && LOSSES.includes(code))
    return `Restore another backup, or fix the cause in the provider's log and run: ${again}`;
  const commands: Record<string, string> = {
    "client/unexplained-gap": `If you accept the loss of those records: ${command("accept-gap")} && ${again}`,
    "admin/no-stream": `If you had deleted it: ${command("delete")}\n  Otherwise: ${asLost}`,
    "admin/stream-closed": `If you had closed it: ${command("close")}\n  Otherwise: ${asLost}`,
    "admin/stream-lost": `If no backup has it: ${asLost}`,
    "client/authors-off": `It has signed records: ${command("recover", ...flags, "--authors")}`,
    "admin/state-stale": `With each of its members: ${command("recover", ...flags, "--add", "USER")}`,
  };
  return commands[code] ?? `Fix the cause, and run: ${lost ? asLost : again}`;
}

/** Customers choose their names, and the operator pastes the command into a shell. */
function shellWord(word: string): string {
  if (/^[\w@./:-]+$/.test(word)) return word;
  if (!/['\p{Cc}]/u.test(word)) return `'${word}'`;
  return `$'${word.replace(/['\\\p{Cc}]/gu, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`)}'`;
}

function describeMembers({ members, removed, admitsNew }: TenantRecovery): string {
  const others = admitsNew ? "" : ", other users are refused";
  return members ? `, members ${JSON.stringify(members)}, removed ${JSON.stringify(removed)}${others}` : "";
}

function describeCounts(result: Omit<MigrationResult, "lanes">): string {
  const { records, proven = 0, documents = 0, files = 0, groups } = result;
  const queues = groups ? `, ${groups.waiting} waiting jobs, ${groups.deadLetters} dead letters` : "";
  return `${records} records (${proven} proven), ${documents} documents${queues} and ${files} files`;
}

/** One line for each kind of data that cannot return. */
function describeLosses({
  leftOut,
  dropped = {},
  unreadable,
  incomplete = [],
}: Omit<MigrationResult, "lanes">): string {
  const losses = [
    leftOut && `The provider cannot export its ${leftOut}, so the copy lacks them.`,
    ...Object.entries(dropped).map(([cause, count]) => `Records that the copy leaves out as ${cause}: ${count}`),
    unreadable && `Records that no key decrypts, which the copy lacks: ${unreadable}`,
    incomplete.length > 0 && `Documents with lost history, which only a member's copy completes: ${incomplete.length}`,
  ];
  return losses.map((line) => (line ? `${line}\n` : "")).join("");
}

/** Prints each new step and obstacle at once, and otherwise a line every few seconds. */
function progressPrinter(): (progress: CopyProgress) => void {
  let last = { topic: "", atMs: 0 };
  return ({ step, count, bytes, obstacle }) => {
    const topic = obstacle ?? step;
    if (topic === last.topic && Date.now() < last.atMs + PROGRESS_MS) return;
    last = { topic, atMs: Date.now() };
    const size = bytes > 0 ? ` (${(bytes / 1e6).toFixed(1)} MB)` : "";
    console.error(obstacle ? `Waiting: ${JSON.stringify(obstacle)}` : `${STEPS[step]}: ${count}${size}`);
  };
}

/** Names are quoted, because they may hold control characters. */
function describePlan({ members, removed, admitsNew }: RecoveryPlan): string {
  const list = (users: string[]): string => users.map((user) => `\n  ${JSON.stringify(user)}`).join("") || " none";
  return [
    `Members who get the new keys:${list(members)}`,
    `Removed:${list(removed)}`,
    admitsNew ? "Other users are added when your server admits them." : "Other users are refused until you add them.",
    "A backup may predate a removal. Correct the list with --remove USER and --add USER.",
  ].join("\n");
}

async function ask(): Promise<boolean> {
  if (!process.stdin.isTTY) return false;
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question("Recover with these members? [y/N] ").finally(() => terminal.close());
  return /^y(es)?$/i.test(answer.trim());
}
