import { invalid } from "../common/arguments.js";
import type { Filter } from "./types.js";

/** A filter as JSON. */
export function filterText(filter: Filter): string {
  return JSON.stringify(filter, exactNumber);
}

/** Sequences and times are `bigint`s elsewhere, and JSON has none. */
function exactNumber(_: string, value: unknown): unknown {
  if (typeof value !== "bigint") return value;
  if (!Number.isSafeInteger(Number(value))) throw invalid("filter.value", "within ±(2^53 - 1)", value);
  return Number(value);
}
