/** Collects the evidence by which the lane reader judges the documents of a copy. */
import type { StoreClient } from "../../cbqs/page/store/client.js";
import type { Replayed } from "../../cbqs/page/store/replay.js";
import type { Batch, PlaceKey, Point, Span } from "../../cbqs/store/types.js";
import { randomId } from "../../common/hex.js";
import { coverageOf } from "../../documents/coverage.js";
import { decode, PART, UPDATE } from "../../documents/message.js";
import { placeOf, pointOf, UNPROVEN } from "../../documents/proof-mark.js";
import type { Goal } from "../records/read-lane.js";

/** A lane's retained records. */
export interface Retained {
  unreadable: Point[];
  /** Whether each could be an edit of a document. */
  hasOnlyEdits: boolean;
}

export interface Survey {
  replayed: Replayed;
  lanes: Map<string, Retained>;
}

/** A survey that has read no record. It holds only for a copy that can read every record of the stream. */
export interface Outlined extends Survey {
  /** The checkpoints at which a snapshot may end. */
  ends: Set<Point>;
}

/** A query names points, and only their places count. */
const ANY_DIGEST = "0".repeat(64);

/** Replays the stream once for all lanes. */
export async function surveyRecords(source: StoreClient, goal: Goal | null): Promise<Survey> {
  const lanes = new Map<string, Retained>();
  const onBatch = ({ records, end }: Batch): void => {
    for (const { lane, payload } of records) {
      const retained = lanes.get(lane) ?? { unreadable: [], hasOnlyEdits: true };
      lanes.set(lane, retained);
      if (payload) retained.hasOnlyEdits &&= [UPDATE, PART].includes(decode(payload)?.kind ?? -1);
      else retained.unreadable.push(pointOf(end));
    }
  };
  return { lanes, replayed: await source.replay({ lanes: "all", after: null, through: goal?.place ?? "", onBatch }) };
}

/**
 * Links the stream's start, the batches at `places` and the goal, by the owner's summary and then the outline.
 * Null if they do not. A replay meets the same fault, and reports it with its evidence.
 */
export async function surveyOutline(source: StoreClient, goal: Goal, places: PlaceKey[]): Promise<Outlined | null> {
  const points = [pointOf(goal), ...places.map((place) => place + ANY_DIGEST)];
  const [read] = await Promise.allSettled([readSpans(source, goal.place, points)]);
  if (read.status === "rejected") return null;
  const replayed = { steps: read.value.map(({ step }) => step), floors: [], floor: "" };
  const { verdicts } = await source.judge([{ ...coverageOf(UNPROVEN, null), goal: pointOf(goal) }], replayed);
  if (verdicts[0]?.kind !== "proven") return null;
  return { replayed, lanes: new Map(), ends: new Set(read.value.map(({ end }) => end)) };
}

async function readSpans(source: StoreClient, through: PlaceKey, points: Point[]): Promise<Span[]> {
  // A lane without records gets the fewest spans.
  const [spans = []] = await source.summary([{ lane: randomId(), after: "", points }]);
  for (let after = spans.at(-1)?.end ?? ""; placeOf(after) < through; ) {
    const page = await source.outline({ lanes: [], points, after, through });
    const last = page.spans.at(-1);
    if (!last) break;
    spans.push(...page.spans);
    after = last.end;
  }
  return spans;
}
