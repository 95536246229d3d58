/// <reference types="node" />
/** `remuda stream recover`. */
import { createInterface } from "node:readline/promises";
import type { CopyProgress, MigrationResult, OpenStreamOptions, RecoveryPlan } from "../admin.js";
import { recoverStream } from "../admin.js";
import { invalid } from "../common/arguments.js";
import { report } from "./owner.js";

const PROGRESS_MS = 5_000;
const STEPS = {
  copy: "Records copied",
  verify: "Records verified",
  documents: "Document updates copied",
  files: "Files copied",
};

interface Flags {
  json?: boolean | undefined;
  yes?: boolean | undefined;
  lost?: boolean | undefined;
  "dry-run"?: boolean | undefined;
  add?: string[] | undefined;
  remove?: string[] | undefined;
}

export async function recover(
  options: OpenStreamOptions,
  { yes, lost = false, add = [], remove = [], "dry-run": isDryRun, json }: Flags,
): Promise<number> {
  if (!("name" in options)) throw invalid("NAME", "a name", "an id");
  const recovery = { ...options, lost, add, remove, onProgress: progressPrinter() };
  if (isDryRun) {
    const { lanes: _, ...forecast } = await recoverStream({ ...recovery, dryRun: true });
    console.error(describePlan(forecast));
    report({ json }, forecast, `A recovery would copy ${describeCounts(forecast)}.`);
    console.error(`${describeLosses(forecast)}This was a dry run. Nothing has changed.`);
    return 0;
  }
  const confirm = async (plan: RecoveryPlan): Promise<boolean> => {
    console.error(describePlan(plan));
    return yes || (await ask());
  };
  const { stream, lanes: _, ...result } = await recoverStream({ ...recovery, confirm });
  const { streamId } = stream;
  report({ json }, { streamId, ...result }, `The new stream ${streamId} has ${describeCounts(result)}.`);
  console.error(
    `${describeLosses(result)}Recovered. Members bring their documents and unsent appends when they next connect. Make a backup now.`,
  );
  return 0;
}

function describeCounts(result: Omit<MigrationResult, "lanes">): string {
  const { records, proven = 0, documents = 0, files = 0, groups } = result;
  const queues = groups ? `, ${groups.waiting} waiting jobs, ${groups.deadLetters} dead letters` : "";
  return `${records} records (${proven} proven), ${documents} documents${queues} and ${files} files`;
}

/** One line for each kind of data that cannot return. */
function describeLosses({ leftOut, unreadable, incomplete = [] }: Omit<MigrationResult, "lanes">): string {
  const losses = [
    leftOut && `The provider cannot export its ${leftOut}, so the copy lacks them.`,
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
