/** Presence in one room. */
import { start } from "../../pages/breadth/presence.js";
import { range } from "../../pages/breadth/workload.js";
import { scenario } from "../../support/breadth/scenario.js";
import { NODE, PAGE } from "../../support/breadth/sides.js";

const PEOPLE = 3;
const CHANGES = 5;

const users = (count: number): string[] => range(count).map((number) => `user-${number}`);

scenario("presence, newcomer", PEOPLE, [PAGE, NODE], async (run) => {
  const room = run.unique("room");
  const stream = await run.site.stream(`presence ${run.size}`);
  const crowd = await start(await run.site.teammate(run.side, stream));
  run.cleanups.push(crowd.close);
  await crowd.connect(users(run.size));
  await crowd.enter(room, run.size - 1, true);

  const device = await run.device("presence", stream);
  await device.do.connect(["ada"]);
  await run.measure("A newcomer sees the presence of N", device, () => device.do.enter(room, run.size, false));
  await run.measureEach("A change of presence among N", CHANGES, device, async () => {
    for (let clicks = 1; clicks <= CHANGES; clicks++) {
      await crowd.click(clicks);
      await device.do.seeClick(clicks);
    }
  });
});

scenario("presence, everyone", PEOPLE, [NODE], async (run) => {
  const device = await run.device("presence", await run.site.stream(`presence ${run.size}`));
  await device.do.connect(users(run.size));
  const enter = (): Promise<void> => device.do.enter(run.unique("room"), run.size - 1, true);
  await run.measureEach("N people enter a room, each pair", run.size * (run.size - 1), device, enter);
});
