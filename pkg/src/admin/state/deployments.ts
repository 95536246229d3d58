/**
 * The settings with which stream sets have started. An idle tenant gets them only at its next visit, so `configure`
 * must know which of them came before it. Only the clocks of servers are compared.
 *
 * Two sets with different settings can share a state, and their restarts look like code that changes back and forth.
 * These notes therefore never undo a `configure`, which could shorten a retention.
 */
import type { Directory, Summary } from "./directory.js";
import type { StreamState } from "./state.js";

const MAX_VALUES = 16;

export async function noteDeployment(
  directory: Directory,
  config: Record<string, number>,
  atMs: number,
): Promise<void> {
  if (Object.keys(config).length === 0) return;
  if ((await directory.names.isEmpty()) && (await directory.earlier()).length === 0) return;
  await (await directory.summary()).change((summary: Summary) => {
    summary.deployed ??= {};
    for (const [field, value] of Object.entries(config)) {
      const others = summary.deployed[field]?.filter((it) => it.value !== value) ?? [];
      summary.deployed[field] = [...others, { value, atMs }].slice(-MAX_VALUES);
    }
  });
}

/** By field: the values that were deployed after the one that the stream has applied. */
export async function pendingValues(
  directory: Directory,
  { declared }: StreamState,
  fields: string[],
): Promise<Record<string, number[]>> {
  const summaries: Summary[] = [];
  for (const keys of [directory, ...(await directory.earlier())]) summaries.push(await (await keys.summary()).load());
  const pendingOf = (field: string): number[] => {
    const starts = summaries.flatMap(({ deployed }) => deployed?.[field] ?? []);
    const applied = starts.filter(({ value }) => value === declared?.config[field]);
    const sinceMs = Math.max(declared?.atMs ?? 0, ...applied.map(({ atMs }) => atMs));
    return starts.filter(({ atMs }) => atMs > sinceMs).map(({ value }) => value);
  };
  return Object.fromEntries(fields.map((field) => [field, pendingOf(field)]));
}
