import { invalid } from "../../common/arguments.js";
import type { Loose, StreamClass, StreamConfig } from "./types.js";

/**
 * Stream settings to change. An omitted setting retains its value, or takes its default in a new stream.
 * On Remuda's provider, `retentionMs: Infinity` keeps records until they are deleted. It reads back as `Number.MAX_SAFE_INTEGER`.
 */
export type ConfigChanges = Partial<Loose<StreamConfig>>;

const DAY_MS = 86_400_000n;

/** The retention of a stream that keeps its records. */
export const FOREVER_MS = Number.MAX_SAFE_INTEGER;

/** The configuration of a new stream on a real chain. On Remuda's provider, its retention is unlimited instead. */
export function defaultConfig(streamClass: StreamClass): StreamConfig {
  const isFast = streamClass === "fast";
  return {
    retentionMs: isFast ? DAY_MS : 7n * DAY_MS,
    retainedBytesLimit: 1n << 30n,
    maxMessageBytes: 262_144,
    maxAppendBytesPerSec: 16n << 20n,
    maxDeliveredBytesPerSec: 64n << 20n,
    maxLanes: 16_384,
    idempotencyHorizonMs: isFast ? 0n : DAY_MS,
    defaultVisibilityMs: isFast ? 0n : 30_000n,
    maxVisibilityMs: isFast ? 0n : 900_000n,
    defaultMaxAttempts: isFast ? 1 : 10,
    fastBatchMaxMs: isFast ? 100 : 0,
    fastBatchMaxRecords: isFast ? 1_024 : 0,
  };
}

/** The configuration of a new stream on this chain. */
export function initialConfig(streamClass: StreamClass, chain: { isIndependent: boolean }): StreamConfig {
  const config = defaultConfig(streamClass);
  return chain.isIndependent ? config : { ...config, retentionMs: BigInt(FOREVER_MS) };
}

export function changeConfig(config: StreamConfig, changes: ConfigChanges = {}): Loose<StreamConfig> {
  const unknown = Object.keys(changes).find((name) => !(name in config));
  if (unknown) throw invalid("config", `made of ${Object.keys(config).join(", ")}`, unknown);
  return { ...config, ...changes, ...(changes.retentionMs === Infinity && { retentionMs: FOREVER_MS }) };
}

/** Whether a retention is longer than CIP-39 allows, which only Remuda's provider offers. */
export function keepsHistory(streamClass: StreamClass, retentionMs: number): boolean {
  return retentionMs > (streamClass === "fast" ? DAY_MS : 30n * DAY_MS);
}

/** The form that the state stores. */
export function toNumbers(config: Loose<StreamConfig>): Record<string, number> {
  return Object.fromEntries(Object.entries(config).map(([field, value]) => [field, Number(value)]));
}

/** The budget for records on Remuda's provider. `crate/broker/src/quota.rs` has the same rule. */
export function recordBudget(retainedBytesLimit: bigint): bigint {
  const least = retainedBytesLimit >= 1n << 30n ? 32n << 30n : 0n;
  return retainedBytesLimit > least ? retainedBytesLimit : least;
}
