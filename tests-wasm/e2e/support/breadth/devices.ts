/** The measured processes: a page, a Node process, and commands. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { NodePrograms } from "../../pages/breadth/node.js";
import type { Dispatch } from "../../pages/breadth/programs.js";
import type { Settings } from "../../pages/breadth/settings.js";
import type { Devtools } from "../devtools.js";
import type { Programs } from "../programs.js";
import { NODE_BUILD } from "./build.js";
import { browserClock } from "./processor-time.js";

export type ProgramName = keyof NodePrograms;
export type Actions<Name extends ProgramName> = Awaited<ReturnType<Awaited<ReturnType<NodePrograms[Name]>>["start"]>>;

export interface StorageCounts {
  transactions: number;
  strictCommits: number;
}

/** Each figure is a running total. */
export interface Metered {
  processorMs(): Promise<number>;
  /** Only a page counts its storage. */
  storage?(): Promise<StorageCounts>;
  accessRequests?(): number;
}

export interface Process extends Metered {
  call: Dispatch;
  close(): Promise<void>;
}

declare const dispatch: Dispatch;

const COUNT_TRANSACTIONS = `{
  const counts = (globalThis.storageCounts = { transactions: 0, strictCommits: 0 });
  const begin = IDBDatabase.prototype.transaction;
  IDBDatabase.prototype.transaction = function (stores, mode, options) {
    counts.transactions += 1;
    if (mode === "readwrite" && options?.durability === "strict") counts.strictCommits += 1;
    return begin.call(this, stores, mode, options);
  };
}`;

export async function startPage(browser: Devtools, settings: Settings): Promise<Process> {
  const page = await browser.newPage(COUNT_TRANSACTIONS);
  await page.goto(`${settings.origin}/#${encodeURIComponent(JSON.stringify(settings))}`);
  // The crate rejects with a string, which DevTools would not describe.
  const call = ([name, parameters]: Parameters<Dispatch>): Promise<unknown> =>
    dispatch(name, parameters).catch((thrown) => Promise.reject(new Error(thrown.stack ?? thrown)));
  return {
    call: (...request) => page.evaluate(call, request),
    processorMs: browserClock(browser),
    async storage() {
      const all = await page.evaluateEverywhere<StorageCounts | undefined>("globalThis.storageCounts");
      const sum = (name: keyof StorageCounts): number => all.reduce((sum, counts) => sum + (counts?.[name] ?? 0), 0);
      return { transactions: sum("transactions"), strictCommits: sum("strictCommits") };
    },
    close: () => page.close(),
  };
}

/** It takes one call at a time. */
export function startNode(settings: Settings): Process {
  const child = fork(join(NODE_BUILD, "node.js"), [JSON.stringify(settings)], { execArgv: [] });
  const exited = once(child, "exit");
  const call: Dispatch = async (...request) => {
    child.send(request);
    const ended = exited.then(([code]) => [{ failure: `The Node process has ended with ${code}.` }]);
    const [{ result, failure }] = await Promise.race([once(child, "message"), ended]);
    if (failure) throw new Error(failure);
    return result;
  };
  return {
    call,
    processorMs: () => call("processorMs", []) as Promise<number>,
    async close() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

/** Runs commands. Their time includes their child processes. */
export class Shell implements Metered {
  #spentMs = 0;

  constructor(
    private readonly programs: Programs,
    private readonly variables: Record<string, string> = {},
  ) {}

  async processorMs(): Promise<number> {
    return this.#spentMs;
  }

  /** Returns the standard output. */
  async run(...command: string[]): Promise<string> {
    const variables = { ...this.variables, TIMEFORMAT: "%3U %3S" };
    const { code, stdout, stderr } = await this.programs.run(
      ["bash", "-c", 'time "$@"', "bash", ...command],
      variables,
    );
    if (code !== 0) throw new Error(`${command.join(" ")} has ended with ${code}: ${stderr}${stdout.slice(-500)}`);
    for (const seconds of stderr.trim().split(/\s/).slice(-2)) this.#spentMs += 1_000 * Number(seconds);
    return stdout;
  }
}
