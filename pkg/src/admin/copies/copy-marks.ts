/** Copies the members' read marks (`spec/CONVERSATIONS.md`). They are the provider's word, so nothing verifies them. */
import { copyThrough } from "../../access/succession/place-map.js";
import type { Run } from "../../access/types.js";
import type { PlaceKey } from "../../common/place.js";
import { chunks } from "../base/each.js";
import type { LaneCopy } from "../records/copy-lanes.js";
import { mapMembers, type Side } from "./copy-files.js";
import { optionalRoute, requestsOf } from "./optional-route.js";

const LANES_PER_REQUEST = 256;

type Mark = [lane: string, member: string, place: PlaceKey];

/** It can be repeated, because a mark only moves forwards. */
export async function copyMarks(from: Side, to: Side, lanes: LaneCopy[], runs: readonly Run[]): Promise<void> {
  const [listMarks, target] = await Promise.all([optionalRoute(from, "marks"), requestsOf(to)]);
  const members = await mapMembers(from.admin, to.admin);
  const copies = new Map(lanes.map((lane) => [lane.from, lane.to]));
  for (const part of chunks([...copies.keys()], LANES_PER_REQUEST)) {
    const listed = await listMarks<Mark[]>(part);
    if (!listed) return;
    const byMember = new Map<string, [string, PlaceKey][]>();
    for (const [lane, member, place] of listed) {
      const [copy, tag] = [copies.get(lane), members.get(member)];
      if (copy && tag) byMember.set(tag, [...(byMember.get(tag) ?? []), [copy, copyThrough(runs, place)]]);
    }
    for (const [member, marks] of byMember) await target("inbox", JSON.stringify({ member, marks }));
  }
}
