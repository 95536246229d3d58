/** Writing to one chat. */
import { type Device, type Run, scenario } from "../../support/breadth/scenario.js";
import { CRATE, NODE, NODE_FOLDER, PAGE } from "../../support/breadth/sides.js";
import { filledStream } from "../../support/breadth/teammate.js";

const POLLING = [PAGE, CRATE, NODE].map((side) => ({ ...side, isPolling: true }));

/** The first append creates the lane, and is not measured. */
async function writer(run: Run): Promise<[Device<"chat">, lane: string]> {
  const lane = run.unique("appends");
  const device = await run.device("chat", await run.site.stream(lane));
  await device.do.put(lane, 1);
  return [device, lane];
}

scenario("appends, online", 100, [PAGE, CRATE, NODE, NODE_FOLDER], async (run) => {
  const [device, lane] = await writer(run);
  await run.measure("N appends", device, () => device.do.put(lane, run.size));
  await device.do.open([lane], 1 + run.size);
  await run.measure("N appends to an open list", device, () => device.do.say(lane, run.size));
});

scenario("appends, offline", 20, [PAGE, CRATE, NODE_FOLDER], async (run) => {
  const [device, lane] = await writer(run);
  await device.do.open([lane], 1);
  run.site.setOffline(true);
  await run.measure("N offline appends to an open list, in turn", device, () => device.do.queue(lane, run.size));
  await run.measure("Send a backlog of N appends", device, async () => {
    run.site.setOffline(false);
    await device.do.sendBacklog(lane);
  });
});

scenario("long-poll, appends", 10, POLLING, async (run) => {
  const [device, lane] = await writer(run);
  await run.measure("N ordered appends over long-poll", device, () => device.do.put(lane, run.size));
});

scenario("long-poll, catch-up", 300, POLLING, async (run) => {
  const lane = `polled ${run.size}`;
  const device = await run.device("chat", await filledStream(run, lane, [lane], run.size));
  await run.measure("Catch up on N over long-poll", device, () => device.do.open([lane], run.size));
});
