/** A provider with a single stream, for the commands that cover all streams. */
import { createStream } from "remuda/admin";
import { bursts } from "../../pages/breadth/workload.js";
import { put } from "../hosted.js";
import { type Program, Programs } from "../programs.js";
import type { Run } from "./scenario.js";
import { createOwner } from "./site.js";

export interface LoneTenant {
  programs: Programs;
  host: Program;
  /** The records of the lane "log" of the stream "tenant". */
  lines: string[];
}

export async function startLoneTenant({ size, cleanups }: Run): Promise<LoneTenant> {
  const programs = new Programs();
  cleanups.push(() => programs.end());
  const host = await programs.host(["--backups", "backups"]);
  const writer = await (await createStream({ ...createOwner(programs, host), name: "tenant" })).connect();
  const groups = bursts(size).map((burst) => burst.map((text) => JSON.stringify(text)));
  for (const group of groups) await Promise.all(group.map((payload) => put(writer, payload, "log")));
  await writer.close();
  return { programs, host, lines: groups.flat() };
}
