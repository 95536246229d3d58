/** A member who has many chats open. */
import { setTimeout as sleep } from "node:timers/promises";
import { range } from "../../pages/breadth/workload.js";
import { rest } from "../../support/breadth/meter.js";
import { scenario } from "../../support/breadth/scenario.js";
import { CRATE, NODE, PAGE } from "../../support/breadth/sides.js";
import { chatTeammate, slowlyFilledStream } from "../../support/breadth/teammate.js";

const LATEST = 50;
/** The work that follows a message within a second counts. The quiet chats store their positions later. */
const PAUSE_MS = 1_100;
/** One message alone would vary with the garbage collection that follows the opening. */
const MESSAGES = 8;
const IDLE_SECONDS = 1;

scenario("many chats", 20, [PAGE, CRATE, NODE], async (run) => {
  const quiet = range(run.size - 1).map((number) => `chat ${number} of ${run.size}`);
  const stream = await slowlyFilledStream(run, `${run.size} chats`, quiet, 1);
  const busy = run.unique("busy");
  const teammate = await chatTeammate(run, stream);
  await teammate.put(busy, 1);
  const lanes = [busy, ...quiet];

  const device = await run.device("chat", stream);
  await run.measureEach("Open N chats, each", run.size, device, async () => {
    await device.do.open(lanes, 1, LATEST);
    // A short chat shows first, and then proves that it has no earlier message.
    await rest(device, run.lines);
  });
  await sleep(PAUSE_MS);
  await run.measureEach("A teammate's message, N chats open", MESSAGES, device, async () => {
    for (const number of range(MESSAGES)) {
      await teammate.put(busy, 1);
      await device.do.shows(busy, 2 + number);
      await sleep(PAUSE_MS);
    }
  });
  await run.measureEach("An own message, N chats open", MESSAGES, device, async () => {
    for (const _ of range(MESSAGES)) {
      await device.do.say(busy, 1);
      await sleep(PAUSE_MS);
    }
  });

  if (run.side.platform !== "page") return;
  const tab = await device.openAgain();
  await tab.do.open(lanes, 1, LATEST);
  await run.measureEach("An idle second tab with N chats, each second", IDLE_SECONDS, tab, () =>
    sleep(1_000 * IDLE_SECONDS),
  );
});
