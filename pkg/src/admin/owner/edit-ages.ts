/** Passes the ages of edits from a stream to its copy, so that a move reveals no deleted text (`spec/SNAPSHOTS.md`). */
import type { PlaceKey } from "../../cbqs/store/types.js";
import { RemudaError } from "../../common/error.js";
import { jsonObject } from "../../common/http.js";
import { chunks } from "../base/each.js";
import { adminError } from "../base/error.js";
import { listDue } from "./old-edits.js";
import type { Owner } from "./owner.js";
import { storeRequests } from "./store-request.js";

/** The provider's word that a snapshot has covered a lane through a place since a time. */
export interface Age {
  lane: string;
  through: PlaceKey;
  sinceMs: number;
}

/** The time of edits that are hidden, or due to be. */
export const OLD = 0;
const AGES_PER_REQUEST = 1_024;

/** By lane. */
export async function readAges(owner: Owner): Promise<Map<string, Age[]>> {
  const byLane = new Map<string, Age[]>();
  if (!(await owner.summaries.isPossible())) return byLane;
  const request = await storeRequests(owner, null, (await owner.read()).stream);
  const answer = await request("summary/ages", "").catch(nullWithoutRoute);
  const ages = answer ? jsonObject(answer)?.ages : [];
  if (!Array.isArray(ages)) throw adminError("admin/unreachable", "it did not list the ages of its documents' edits");
  for (const age of ages as Age[]) byLane.set(age.lane, [...(byLane.get(age.lane) ?? []), age]);
  return byLane;
}

/** Resolves once the old edits among them are hidden. Each age names a record of the owner's stream. */
export async function inheritAges(owner: Owner, ages: Age[]): Promise<void> {
  if (ages.length === 0 || !(await owner.summaries.isPossible())) return;
  const { stream } = await owner.read();
  const request = await storeRequests(owner, null, stream);
  const hasOld = ages.some(({ sinceMs }) => sinceMs === OLD);
  for (const part of chunks(ages, AGES_PER_REQUEST)) {
    const answer = await request("summary/inherit", JSON.stringify({ ages: part })).catch(nullWithoutRoute);
    if (!answer && hasOld) throw adminError("admin/provider-outdated", `${owner.chain.node} cannot hide old edits`);
  }
  if (!hasOld) return;
  await owner.summaries.extend(stream);
  if ((await listDue(request)).length > 0)
    throw adminError("admin/not-stored", "it has not hidden the old edits of the copy");
}

/** A provider of release 0.8.0 hides no edits. It takes the route's first part for a malformed lane. */
function nullWithoutRoute(thrown: unknown): null {
  const { code, message } = RemudaError.from(thrown);
  if (code === "client/snapshot-refused" && message.includes("a lane is 64 hexadecimal digits")) return null;
  throw thrown;
}
