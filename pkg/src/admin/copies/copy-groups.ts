/** Copies the groups of a standard stream, with their unfinished jobs and dead letters. It needs Remuda's provider. */
import { copyAt, copyThrough } from "../../access/succession/place-map.js";
import type { Run } from "../../access/types.js";
import { decryptReason, encryptReason } from "../../cbqs/page/reason-cipher.js";
import { RemudaError } from "../../common/error.js";
import { type PlaceKey, placeKey } from "../../common/place.js";
import { mapParallel, SMALL_REQUESTS } from "../base/each.js";
import { adminError } from "../base/error.js";
import { storeRequest } from "../owner/store-request.js";
import type { LaneCopy } from "../records/copy-lanes.js";
import type { MigrationResult } from "../state/state.js";
import type { Side } from "./copy-files.js";

/** `ExportedGroup` of the broker crate. Its settings pass through unread. */
interface ExportedGroup {
  lane: string;
  group: string;
  isDeleted: boolean;
  nextRecord: number;
}

interface Job {
  sequence: number;
  /** Present for a dead letter, and for a job that a worker holds in its last attempt. */
  reason: string | null;
}

/** Where the copies of the source's lanes and records are. */
export interface Copies {
  lanes: LaneCopy[];
  runs: readonly Run[];
}

/** Without `to` it only counts. */
export async function copyGroups(
  from: Side,
  to: Side | null,
  { lanes, runs }: Copies,
): Promise<Pick<MigrationResult, "groups" | "leftOut">> {
  // A proxy may also answer 404 while its provider is down, so that answer counts only after the provider has answered.
  const exported = (await list(from)) ?? (await from.admin.read().then(() => list(from)));
  if (!exported) return { leftOut: ["groups"] };
  const sequenceOf = (place: PlaceKey): number => Number(`0x0${place.slice(16)}`);
  const groups = { count: 0, waiting: 0, deadLetters: 0 };
  const copiedLanes = new Map(lanes.map((copy) => [copy.from, copy.to]));
  await mapParallel(exported, SMALL_REQUESTS, async ({ nextRecord, ...group }) => {
    const lane = copiedLanes.get(group.lane);
    if (!lane) throw adminError("admin/copy-incomplete", `lane ${group.lane} has a group, but is not listed`);
    const send = async (page: object): Promise<unknown> =>
      to && storeRequest(to.admin.owner, to.remuda, "groups/import", JSON.stringify({ ...group, lane, ...page }));
    let dead = 0;
    for (let after = 0; !group.isDeleted; ) {
      const page = await askForList<Job>(from, "jobs", { lane: group.lane, group: group.group, after });
      // Later records have entered the queue since it was listed. They enter the new one by themselves.
      const jobs = page.filter(({ sequence }) => after < sequence && sequence < nextRecord);
      const last = jobs.at(-1);
      if (!last) break;
      dead += jobs.filter(({ reason }) => reason).length;
      // An unreadable record has no copy.
      const copies = jobs.flatMap((job) => {
        const copy = copyAt(runs, placeKey(0, job.sequence));
        return copy ? { job, sequence: sequenceOf(copy) } : [];
      });
      await send({ jobs: to ? await Promise.all(copies.map((copy) => withReason(from, to, copy))) : [] });
      after = last.sequence;
    }
    await send({ jobs: [], nextRecord: sequenceOf(copyThrough(runs, placeKey(0, Math.max(nextRecord - 1, 0)))) + 1 });
    const status = await (to ?? from).remuda.readGroup({ lane, group: group.group });
    if (!status !== group.isDeleted) throw adminError("admin/migration-mismatch", `group ${group.group}`);
    if (!status) return;
    const deadLetters = to ? status.dead : dead;
    groups.count += 1;
    groups.waiting += status.waiting + status.leased + status.dead - deadLetters;
    groups.deadLetters += deadLetters;
  });
  return groups.count > 0 ? { groups } : {};
}

/** The job at its new `sequence`. The text of a rejection is encrypted for one stream and one sequence. */
async function withReason(from: Side, to: Side, { job, sequence }: { job: Job; sequence: number }): Promise<Job> {
  const clear = job.reason && (await decryptReason(from.remuda.session, BigInt(job.sequence), job.reason));
  return { ...job, sequence, reason: clear && (await encryptReason(to.remuda.session, BigInt(sequence), clear)) };
}

/** Returns null for a provider that cannot list groups. */
function list(from: Side): Promise<ExportedGroup[] | null> {
  return askForList<ExportedGroup>(from, "list", {}).catch((thrown: unknown) => {
    if (!/HTTP 40[45],/.test(RemudaError.from(thrown).message)) throw thrown;
    return null;
  });
}

async function askForList<T>({ admin, remuda }: Side, action: string, query: object): Promise<T[]> {
  const bytes = await storeRequest(admin.owner, remuda, `groups/${action}`, JSON.stringify(query));
  const answer: unknown = await new Response(new Uint8Array(bytes)).json().catch(String);
  if (Array.isArray(answer) && answer.every((it) => it instanceof Object)) return answer;
  throw adminError("admin/copy-incomplete", `its answer to groups/${action} is not a list`);
}
