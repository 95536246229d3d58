/** Copies the members' read marks (`spec/CONVERSATIONS.md`). They are the provider's word, so nothing verifies them. */
import { copyThrough } from "../../access/place-map.js";
import type { Run } from "../../access/types.js";
import { RemudaError } from "../../common/error.js";
import type { PlaceKey } from "../../common/place.js";
import { chunks } from "../base/each.js";
import { type StoreRequests, storeRequests } from "../owner/store-request.js";
import type { LaneCopy } from "../records/copy-lanes.js";
import { mapMembers, type Side } from "./copy-files.js";

const LANES_PER_REQUEST = 256;

type Mark = [lane: string, member: string, place: PlaceKey];

/** It can be repeated, because a mark only moves forwards. */
export async function copyMarks(from: Side, to: Side, lanes: LaneCopy[], runs: readonly Run[]): Promise<void> {
  const [source, target] = await Promise.all([requestsOf(from), requestsOf(to)]);
  const members = await mapMembers(from.admin, to.admin);
  const copies = new Map(lanes.map((lane) => [lane.from, lane.to]));
  for (const part of chunks([...copies.keys()], LANES_PER_REQUEST)) {
    // A proxy may also answer 404 while its provider is down, so that answer counts only after the provider has answered.
    const listed = (await listMarks(source, part)) ?? (await from.admin.read().then(() => listMarks(source, part)));
    if (!listed) return;
    const byMember = new Map<string, [string, PlaceKey][]>();
    for (const [lane, member, place] of listed) {
      const [copy, tag] = [copies.get(lane), members.get(member)];
      if (copy && tag) byMember.set(tag, [...(byMember.get(tag) ?? []), [copy, copyThrough(runs, place)]]);
    }
    for (const [member, marks] of byMember) await target("inbox", JSON.stringify({ member, marks }));
  }
}

async function requestsOf({ admin, remuda }: Side): Promise<StoreRequests> {
  return storeRequests(admin.owner, remuda, (await admin.read()).stream);
}

/** Null for a provider without the route. */
async function listMarks(source: StoreRequests, lanes: string[]): Promise<Mark[] | null> {
  try {
    return JSON.parse(new TextDecoder().decode(await source("marks", JSON.stringify(lanes))));
  } catch (thrown) {
    if (!/HTTP 40[45],/.test(RemudaError.from(thrown).message)) throw thrown;
    return null;
  }
}
