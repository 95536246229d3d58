/** A device that is a Node process. Its settings are its argument, and its parent calls it over IPC. */
import { nodeEnvironment } from "./node-environment.js";
import { dispatcher, PROGRAMS } from "./programs.js";

const programs = { ...PROGRAMS, owner: () => import("./owner.js") };
const environment = nodeEnvironment(JSON.parse(process.argv[2] as string));
const dispatch = dispatcher(programs, environment);
// Node loads its HTTP client at the first request, which would inflate a floor.
await (await fetch(environment.origin)).text();

export type NodePrograms = typeof programs;

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

process.on("message", async ([name, parameters]: [string, unknown[]]) => {
  try {
    process.send?.({ result: name === "processorMs" ? processorMs() : await dispatch(name, parameters) });
  } catch (thrown) {
    process.send?.({ failure: (thrown as Error).stack ?? String(thrown) });
  }
});
process.on("disconnect", () => process.exit());
