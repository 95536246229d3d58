/** Which lanes a device could write in which stretch of a stream (`spec/AUTHORS.md`). Nothing here stores or sends. */
import { later, type PlaceKey } from "../../common/place.js";
import type { AuthorsState, Revocation } from "../state/state.js";

export type Lanes = readonly string[] | "all";

/** A right that starts after a place, and ends at the first revocation of `generation`. */
export interface Span {
  lanes: Lanes;
  after: PlaceKey;
  /** The authorization generation of the last grant that had this right. */
  generation: number;
}

/** The history of one certificate. */
export interface WriteRights {
  spans: Span[];
  /** The authorization generation of the device's last grant, with or without `APPEND`. */
  generation: number;
  /** The stream had format 2 when the certificate was issued. */
  needsStamps?: true;
  /** The stream's head when this certificate replaced one that a removal had ended. */
  readmittedAt?: PlaceKey;
}

/** An earlier release did not record rights. Its certificates may write everything until the next revocation. */
export const UNRECORDED: WriteRights = { spans: [{ lanes: "all", after: "", generation: 0 }], generation: 0 };

const OPEN = "f".repeat(32);

export function covers(lanes: Lanes, lane: string): boolean {
  return lanes === "all" || lanes.includes(lane);
}

/** The lanes of `wanted` that none of `spans` has. */
function lacking(wanted: Lanes, spans: Span[]): Lanes {
  if (spans.some(({ lanes }) => lanes === "all")) return [];
  const present = new Set(spans.flatMap(({ lanes }) => lanes));
  return wanted === "all" ? wanted : wanted.filter((lane) => !present.has(lane));
}

function common(one: Lanes, other: Lanes): Lanes {
  if (one === "all" || other === "all") return one === "all" ? other : one;
  const present = new Set(other);
  return one.filter((lane) => present.has(lane));
}

function endOf(generation: number, { revocations = [] }: AuthorsState): Revocation | undefined {
  return revocations.find((revocation) => revocation.generation > generation);
}

/** Joins two histories of one certificate. It leaves out the lanes that a longer span has. */
export function joinRights(one: WriteRights, other: WriteRights): WriteRights {
  const longestFirst = [...one.spans, ...other.spans].sort(
    (a, b) => b.generation - a.generation || Number(a.after > b.after) - Number(a.after < b.after),
  );
  const spans: Span[] = [];
  for (const span of longestFirst) {
    const lanes = lacking(
      span.lanes,
      spans.filter(({ after }) => after <= span.after),
    );
    if (lanes.length > 0) spans.push({ ...span, lanes });
  }
  const needsStamps = one.needsStamps && other.needsStamps;
  const readmittedAt = one.readmittedAt ?? other.readmittedAt;
  return {
    spans,
    generation: Math.max(one.generation, other.generation),
    ...(needsStamps && { needsStamps }),
    ...(readmittedAt && { readmittedAt }),
  };
}

/**
 * The rights that a certificate passes to an earlier one of its device, which ended at `until`.
 * The device still has records that it has signed under that one. Those from before its return stay refused.
 */
export function spansAfterRemoval({ spans, readmittedAt }: WriteRights, until: PlaceKey): Span[] {
  return readmittedAt ? spans.map((span) => ({ ...span, after: [span.after, readmittedAt, until].reduce(later) })) : [];
}

/** A grant as its holder's history records it. */
export interface Granted {
  /** Empty without `APPEND`. */
  lanes: Lanes;
  generation: number;
}

export function hasRecorded(rights: WriteRights, { lanes, generation }: Granted): boolean {
  const current = rights.spans.filter((span) => span.generation >= generation);
  return rights.generation >= generation && lacking(lanes, current).length === 0;
}

/**
 * Adds a grant. A right continues across a revocation if the device's next grant has it again.
 * Any other right starts at the stream's `head`, so it never validates a record that readers have refused.
 */
export async function withGrant(
  rights: WriteRights,
  { lanes, generation }: Granted,
  state: AuthorsState,
  head: () => Promise<PlaceKey>,
): Promise<WriteRights> {
  const start = state.revocations?.filter((revocation) => revocation.generation <= generation).at(-1);
  const isReturning = start !== undefined && rights.generation < start.generation;
  const continues = (span: Span): boolean => {
    const end = endOf(span.generation, state);
    return !end || end.generation > generation || (isReturning && end === start);
  };
  const spans = rights.spans
    .filter(continues)
    .map((span) => ({ lanes: common(span.lanes, lanes), after: span.after, generation }));
  const gained = lacking(lanes, spans);
  if (gained.length > 0) {
    const lastHeld = rights.spans.filter((span) => span.generation === rights.generation);
    const wasAway = isReturning && lacking(gained, lastHeld).length === 0;
    spans.push({ lanes: gained, after: wasAway ? start.place : await head(), generation });
  }
  return joinRights(rights, { ...rights, spans, generation });
}

/** Whether nothing can be added to these rights. */
export function isUnlimited({ spans }: WriteRights, state: AuthorsState): boolean {
  return spans.some(({ lanes, after, generation }) => lanes === "all" && after === "" && !endOf(generation, state));
}

/** When a certificate first lost a lane that it has not regained. Undefined if it has lost none, or if the time is unknown. */
export function lostRightAtMs(spans: Span[], state: AuthorsState): number | undefined {
  const laterSpans = (generation: number): Span[] => spans.filter((span) => span.generation > generation);
  const last = spans.filter(({ lanes, generation }) => lacking(lanes, laterSpans(generation)).length > 0);
  return endOf(Math.min(...last.map(({ generation }) => generation)), state)?.atMs;
}

/** The `rights` of a certificate in the endpoint's answer. */
export function encodeRights({ spans, needsStamps }: WriteRights, state: AuthorsState): string {
  const until = (generation: number): string => pointAfter(endOf(generation, state)?.place);
  const encoded = spans.map(({ lanes, after, generation }) => {
    const prefixes = lanes === "all" ? [] : lanes.map((lane) => lane.slice(0, 32));
    return pointAfter(after) + until(generation) + prefixes.length.toString(16).padStart(8, "0") + prefixes.join("");
  });
  const exempt = state.format2After === undefined ? OPEN : until(state.format2After);
  return (needsStamps ? pointAfter("") : exempt) + encoded.join("");
}

function pointAfter(place: PlaceKey | undefined): string {
  if (place === undefined) return OPEN;
  return (place ? BigInt(`0x${place}`) + 1n : 0n).toString(16).padStart(32, "0");
}
