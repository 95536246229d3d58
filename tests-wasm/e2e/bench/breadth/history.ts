/** Reading one long chat. */
import type { StreamAdmin } from "remuda/admin";
import { range } from "../../pages/breadth/workload.js";
import { type Run, scenario } from "../../support/breadth/scenario.js";
import { besideNoAuthors, CRATE, NODE, NODE_FOLDER, PAGE } from "../../support/breadth/sides.js";
import { chatTeammate, slowlyFilledStream } from "../../support/breadth/teammate.js";

const MESSAGES = 1_000;
const NEW_MESSAGES = 10;
const PAGE_MESSAGES = 50;

async function longChat(run: Run): Promise<[StreamAdmin, lane: string]> {
  const lane = `history ${run.size}`;
  return [await slowlyFilledStream(run, lane, [lane], run.size), lane];
}

// The crate reads earlier messages only as a list.
scenario("history, iterator", MESSAGES, [PAGE, NODE], async (run) => {
  const [stream, lane] = await longChat(run);
  const device = await run.device("chat", stream);
  await run.measure("Iterate over N messages", device, () => device.do.read(lane, run.size));
});

scenario("history, earlier", MESSAGES, [PAGE, CRATE, NODE], async (run) => {
  const [stream, lane] = await longChat(run);
  const device = await run.device("chat", stream);
  const count = Math.min(PAGE_MESSAGES, run.size >> 1);
  const pages = Math.ceil(run.size / count / 4);
  await run.measureEach("Open the latest 50 of N", 1, device, () => device.do.open([lane], count, count));
  await run.measureEach("Load 50 earlier ones of N", pages, device, async () => {
    for (const _ of range(pages)) await device.do.loadEarlier(lane, count);
  });
});

scenario("history, list", MESSAGES, [besideNoAuthors(PAGE), besideNoAuthors(CRATE), NODE_FOLDER], async (run) => {
  const [stream, lane] = await longChat(run);
  const first = await run.device("chat", stream);
  await run.measure("Catch up on a list of N", first, () => first.do.open([lane], run.size));
  await first.close();

  const again = await first.openAgain();
  await run.measure("Reopen a stored list of N", again, () => again.do.open([lane], run.size));

  if (run.side.platform === "page") {
    const tab = await again.openAgain();
    await run.measure("Open a list of N in a second tab", tab, () => tab.do.open([lane], run.size));
    await tab.close();
  }

  // Earlier sides have added their new messages to this lane.
  const added = await run.site.once(`added ${stream.streamId} ${run.side.client === "plain"}`, async () => ({
    count: 0,
  }));
  const teammate = await chatTeammate(run, stream);
  await run.measureEach("A new message in a list of N", NEW_MESSAGES, again, async () => {
    for (const _ of range(NEW_MESSAGES)) {
      await teammate.put(lane, 1);
      added.count += 1;
      await again.do.shows(lane, run.size + added.count);
    }
  });
});
