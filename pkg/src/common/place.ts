/** A broker epoch and a sequence as 32 hex digits, so that places compare as strings. "" is the start of the stream. */
export type PlaceKey = string;

/** Sorts after every place. */
export const NEVER: PlaceKey = "~";

export function placeKey(epoch: bigint | number | null, sequence: bigint | number): PlaceKey {
  return toDigits(epoch ?? 0) + toDigits(sequence);
}

function toDigits(number: bigint | number): string {
  return number.toString(16).padStart(16, "0");
}

/** How many records lie between two places. The length of an earlier epoch is unknown, so each counts as 64. */
export function recordsBetween(from: PlaceKey, to: PlaceKey): number {
  const part = (place: PlaceKey, at: number): number => Number(`0x0${place.slice(at, at + 16)}`);
  const epochs = part(to, 0) - part(from, 0);
  return part(to, 16) + (epochs === 0 ? -part(from, 16) : 64 * epochs);
}

export function later(one: PlaceKey, other: PlaceKey): PlaceKey {
  return one > other ? one : other;
}

export const earlier = (one: PlaceKey, other: PlaceKey): PlaceKey => (one < other ? one : other);
