/** A broker epoch and a sequence as 32 hex digits, so that places compare as strings. "" is the start of the stream. */
export type PlaceKey = string;

/** Sorts after every place. */
export const NEVER: PlaceKey = "~";

export function placeKey(epoch: bigint | number | null, sequence: bigint | number): PlaceKey {
  return [epoch ?? 0, sequence].map((number) => number.toString(16).padStart(16, "0")).join("");
}

export function later(one: PlaceKey, other: PlaceKey): PlaceKey {
  return one > other ? one : other;
}

export const earlier = (one: PlaceKey, other: PlaceKey): PlaceKey => (one < other ? one : other);
