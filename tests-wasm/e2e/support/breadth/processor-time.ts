/** The processor time of Chromium's processes. Linux only. */
import { readdirSync, readFileSync } from "node:fs";
import type { Devtools } from "../devtools.js";

/** `/proc/PID/stat` counts in ticks, and rounds its user time and its system time down. */
const TICK_MS = 10;

interface ProcessTime {
  totalMs: number;
  /** Exact, but an ended thread has no entry. */
  threadsMs: Map<string, number>;
}

/** Returns `absent` if the process or thread has ended meanwhile. */
function unlessEnded<T>(read: () => T, absent: T): T {
  try {
    return read();
  } catch (thrown) {
    if (["ENOENT", "ESRCH"].includes((thrown as NodeJS.ErrnoException).code ?? "")) return absent;
    throw thrown;
  }
}

function threadsOf(pid: number): Map<string, number> {
  const timeOf = (thread: string): number =>
    unlessEnded(() => Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10) / 1e6, 0);
  return new Map(unlessEnded(() => readdirSync(`/proc/${pid}/task`), []).map((thread) => [thread, timeOf(thread)]));
}

async function readProcesses(browser: Devtools): Promise<Map<number, ProcessTime>> {
  type Info = { processInfo: { id: number; cpuTime: number }[] };
  const { processInfo } = await browser.ask<Info>("SystemInfo.getProcessInfo");
  return new Map(processInfo.map(({ id, cpuTime }) => [id, { totalMs: 1_000 * cpuTime, threadsMs: threadsOf(id) }]));
}

function spentMs(before: ProcessTime | undefined, after: ProcessTime): number {
  let threadsMs = 0;
  for (const [thread, ms] of after.threadsMs) threadsMs += Math.max(0, ms - (before?.threadsMs.get(thread) ?? 0));
  // Both are lower bounds. The total is the better one if a busy thread has ended.
  return Math.max(threadsMs, after.totalMs - (before?.totalMs ?? 0) - 2 * TICK_MS);
}

/** Returns a clock of the milliseconds that all processes of the browser have used. */
export function browserClock(browser: Devtools): () => Promise<number> {
  let last = new Map<number, ProcessTime>();
  let totalMs = 0;
  return async () => {
    const now = await readProcesses(browser);
    for (const [pid, time] of now) totalMs += spentMs(last.get(pid), time);
    last = now;
    return totalMs;
  };
}
