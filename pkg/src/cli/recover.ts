/// <reference types="node" />
/** `remuda stream recover`. */
import { createInterface } from "node:readline/promises";
import type { OpenStreamOptions, RecoveryPlan } from "../admin-node.js";
import { recoverStream } from "../admin-node.js";
import { invalid } from "../common/arguments.js";
import { printJson } from "./owner.js";

interface Flags {
  yes?: boolean | undefined;
  lost?: boolean | undefined;
  add?: string[] | undefined;
  remove?: string[] | undefined;
}

export async function recover(
  options: OpenStreamOptions,
  { yes, lost = false, add = [], remove = [] }: Flags,
): Promise<number> {
  if (!("name" in options)) throw invalid("NAME", "a name", "an id");
  const confirm = async (plan: RecoveryPlan): Promise<boolean> => {
    console.error(describePlan(plan));
    return yes || (await ask());
  };
  const { stream, lanes: _, ...result } = await recoverStream({ ...options, lost, add, remove, confirm });
  printJson({ streamId: stream.streamId, ...result });
  console.error(
    "Recovered. Members bring their documents and unsent appends when they next connect. Make a backup now.",
  );
  return 0;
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
