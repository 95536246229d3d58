/**
 * How an erasure order names a message that a restore has lost. The stream has no place for it, so the order has its position.
 * A restore also forgets the streams since its backup. Only the devices that used them can still resolve such a position.
 */
import { originOfPosition, UNKNOWN_PREFIX } from "../../cbqs/messages/position.js";
import type { PlaceKey } from "../../common/place.js";

/** This first digit keeps such a place apart from every place of the stream. */
const MARK = "8";
const LANE_DIGITS = 64;
const PREFIX_DIGITS = UNKNOWN_PREFIX.length;

export function toUncopied(position: string): { lane: string; place: PlaceKey } {
  const { prefix, place } = originOfPosition(position);
  return { lane: prefix.padStart(LANE_DIGITS, "f"), place: MARK + place.slice(1) };
}

/** The position without its message id. Undefined for a place of the stream itself. */
export function fromUncopied(lane: string, place: PlaceKey): string | undefined {
  return place.startsWith(MARK) ? `${lane.slice(-PREFIX_DIGITS)}0${place.slice(1)}` : undefined;
}
