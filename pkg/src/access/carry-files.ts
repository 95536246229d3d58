/** Moves the queued files of an earlier stream to its successor. `files/queue-store.ts` has their format. */
import type { Remuda } from "../cbqs/remuda.js";
import { isName } from "../common/arguments.js";
import { jsonObject } from "../common/http.js";
import { RowStore } from "../documents/row-store.js";
import type { LaneOf } from "./former-stream.js";

/** The ids of the streams for which the user has queued files. */
export function streamsWithFiles(remuda: Remuda): Promise<string[]> {
  return RowStore.confirmed(remuda, "files").lanesWithEdits();
}

/** A file whose lane has no known successor moves too, so that the queue shows its refusal. */
export async function carryFiles(old: Remuda, remuda: Remuda, laneOf: LaneOf): Promise<void> {
  const [source, target] = [RowStore.confirmed(old, "files"), RowStore.confirmed(remuda, "files")];
  for (const row of await source.read(old.session.streamId, "edit")) {
    const entry = jsonObject(row.bytes) as { lane: string };
    const lane = isName(entry.lane) ? entry.lane : ((await laneOf(entry.lane)) ?? entry.lane);
    const bytes = new TextEncoder().encode(JSON.stringify({ ...entry, lane }));
    await target.write(remuda.session.streamId, [{ ...row, bytes }]);
    await source.write(old.session.streamId, [], [row]);
  }
}
