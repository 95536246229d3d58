import type { PlaceKey } from "../snapshots/types.js";

/** Sorts after every place. */
export const NEVER: PlaceKey = "~";

export function placeKey(epoch: bigint | number | null, sequence: bigint | number): PlaceKey {
  return [epoch ?? 0, sequence].map((number) => number.toString(16).padStart(16, "0")).join("");
}

export function later(one: PlaceKey, other: PlaceKey): PlaceKey {
  return one > other ? one : other;
}
