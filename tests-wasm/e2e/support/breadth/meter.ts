/** The cost of one piece of work. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Line } from "../line.js";
import type { Metered, StorageCounts } from "./devices.js";

/** Work that follows the result, such as storing a position, counts for this long. */
const TAIL_MS = 100;
/** A process is at rest when it uses less than `RESTING_MS` of processor time in `SAMPLE_MS`. */
const SAMPLE_MS = 50;
const RESTING_MS = 4;
const MOST_SAMPLES = 200;

interface Traffic {
  roundTrips: number;
  requests: number;
  preflights: number;
  accessRequests: number;
}

/** A count that was not taken is absent. */
export interface Cost extends Partial<StorageCounts & Traffic> {
  processorMs: number;
}

/** Waits until the device has stopped using the processor, and awaits no answer on these lines. */
export async function rest(device: Metered, lines: Line[] = []): Promise<void> {
  let totalMs = await device.processorMs();
  for (let sample = 0; sample < MOST_SAMPLES; sample++) {
    const beforeMs = totalMs;
    const wasAsking = lines.some((line) => line.isAsking);
    await sleep(SAMPLE_MS);
    totalMs = await device.processorMs();
    if (totalMs - beforeMs < RESTING_MS && !wasAsking && !lines.some((line) => line.isAsking)) break;
  }
}

function traffic(device: Metered, lines: Line[]): Partial<Traffic> {
  if (lines.length === 0) return {};
  const sum = (name: "roundTrips" | "requests" | "preflights"): number => lines.reduce((all, it) => all + it[name], 0);
  const accessRequests = device.accessRequests?.() ?? 0;
  return { roundTrips: sum("roundTrips"), requests: sum("requests"), preflights: sum("preflights"), accessRequests };
}

/** The cost of `work`, divided by `times`. Reading the counts takes processor time, so it lies outside the clock. */
export async function costOf(
  device: Metered,
  lines: Line[],
  work: () => Promise<unknown>,
  times: number,
): Promise<Cost> {
  await rest(device);
  const before: Cost = {
    ...(await device.storage?.()),
    processorMs: await device.processorMs(),
    ...traffic(device, lines),
  };
  await work();
  const sent = traffic(device, lines);
  await sleep(TAIL_MS);
  const after: Cost = { ...sent, processorMs: await device.processorMs(), ...(await device.storage?.()) };
  for (const name of Object.keys(after) as (keyof Cost)[])
    after[name] = ((after[name] ?? 0) - (before[name] ?? 0)) / times;
  return after;
}
