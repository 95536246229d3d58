/** A teammate who writes the messages that a measured device reads. */
import type { StreamAdmin } from "remuda/admin";
import { start } from "../../pages/breadth/chats.js";
import type { Actions } from "./devices.js";
import type { Run } from "./scenario.js";

/** It stays connected until the run ends. */
export async function chatTeammate(run: Run, stream: StreamAdmin): Promise<Actions<"chat">> {
  const teammate = await start(await run.site.teammate(run.side, stream));
  run.cleanups.push(teammate.close);
  return teammate;
}

/** As {@link filledStream}. People write one message at a time, so each has its own batch. */
export async function slowlyFilledStream(run: Run, name: string, lanes: string[], count: number): Promise<StreamAdmin> {
  await run.site.stream(name, run.side, { config: { fastBatchMaxRecords: 1 } });
  return filledStream(run, name, lanes, count);
}

/** A stream whose lanes have `count` messages each. The sides share it. */
export async function filledStream(run: Run, name: string, lanes: string[], count: number): Promise<StreamAdmin> {
  const stream = await run.site.stream(name, run.side);
  await run.site.once(`messages ${stream.streamId} ${run.side.client === "plain"}`, async () => {
    const teammate = await start(await run.site.teammate(run.side, stream));
    await Promise.all(lanes.map((lane) => teammate.put(lane, count)));
    await teammate.close();
  });
  return stream;
}
