/**
 * A chat in Chromium, beside Jazz. Both encrypt end to end, sign their changes and work offline.
 * Wall time ends when the page has rendered the right messages. Processor time and bytes count until it is quiet again.
 * `docs/performance.md` lists how their promises differ.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Visit } from "../../jazz/page.js";
import { type Author, BURST, HISTORIES, type History, messagesFrom, ROUNDS } from "../../jazz/workload.js";
import { range } from "../pages/breadth/workload.js";
import { Browser, type Tab } from "../support/jazz/browser.js";
import { Results } from "../support/jazz/results.js";
import { type Side, startSides } from "../support/jazz/sides.js";
import { median, print } from "../support/measuring.js";
import { test } from "../support/programs.js";

const { short, long, live } = HISTORIES;
const LATEST = Math.min(50, long.messages);
const LIVE_MESSAGES = 15;
/** Each live message is sent alone. */
const PAUSE_MS = 150;

/** One side in one round. */
interface Turn {
  side: Side;
  round: number;
  /** Opens a tab on a new device. */
  device(history: History): Promise<Tab>;
  /** `body` does `times` operations, and returns the wall time of one. */
  measure(work: string, body: () => Promise<number>, times?: number): Promise<void>;
  measureCode(): void;
}

function visitOf(side: Side, history: History, last?: number, user: Author = "ada"): Visit {
  const visit = { settings: side.settings(user), chats: side.chats(history), length: HISTORIES[history].messages };
  return last ? { ...visit, last } : visit;
}

async function sidebar({ side, device, measure, measureCode }: Turn): Promise<void> {
  const tab = await device("short");
  const visit = (): Promise<number> => tab.do.visit(visitOf(side, "short", 1));
  await measure(`A new device shows the latest message of ${short.chats} chats`, visit);
  await tab.reload();
  await measure("It shows them after a reload", visit);
  measureCode();
}

async function latestMessages({ side, device, measure }: Turn): Promise<void> {
  const tab = await device("long");
  const visit = (): Promise<number> => tab.do.visit(visitOf(side, "long", LATEST));
  await measure(`A new device shows the latest ${LATEST} of ${long.messages} messages`, visit);
}

async function wholeChat({ side, device, measure }: Turn): Promise<void> {
  const tab = await device("long");
  const visit = (): Promise<number> => tab.do.visit(visitOf(side, "long"));
  await measure(`A new device reads all ${long.messages} messages`, visit);
  await tab.reload();
  await measure("It reads them after a reload", visit);
}

async function burst({ side, round, device, measure }: Turn): Promise<void> {
  const tab = await device("empty");
  await tab.do.visit({ ...visitOf(side, "empty"), chats: [] });
  await tab.do.openWriter(side.chats("empty")[round] as string);
  // The first message opens the connection.
  await tab.do.send(messagesFrom(0, 1));
  await measure(`${BURST} appends`, async () => {
    const { startMs, endMs } = await tab.do.send(messagesFrom(1, BURST));
    return endMs - startMs;
  });
}

/** The sender has all chats open too. The processor time and the bytes are those of both pages. */
async function liveMessage({ side, round, device, measure }: Turn): Promise<void> {
  const [reader, sender] = [await device("live"), await device("live")];
  await reader.do.visit(visitOf(side, "live", 1));
  await sender.do.visit(visitOf(side, "live", 1, "ben"));
  const chat = side.chats("live")[0] as string;
  await sender.do.openWriter(chat);
  let length = live.messages + round * (1 + LIVE_MESSAGES);
  const deliver = async (): Promise<number> => {
    const messages = messagesFrom(length, 1);
    length += 1;
    const [shownMs, { startMs }] = await Promise.all([reader.do.shown({ chat, length }), sender.do.send(messages)]);
    await sleep(PAUSE_MS);
    return shownMs - startMs;
  };
  await deliver();
  const deliverAll = async (): Promise<number> => {
    const times: number[] = [];
    for (const _ of range(LIVE_MESSAGES)) times.push(await deliver());
    return median(times);
  };
  await measure(`A teammate's message, ${live.chats} chats open`, deliverAll, LIVE_MESSAGES);
}

const SCENES = [sidebar, latestMessages, wholeChat, burst, liveMessage];
/** A `CoList` is many times slower than a `CoFeed` in these, so it leaves them out. */
const BULK_SCENES = [wholeChat, burst];

test("a chat beside Jazz", async ({ programs }) => {
  const { sides, takeCodeBytes } = await startSides(programs);
  const browser = await programs.own(Promise.resolve(new Browser()));
  const results = new Results();
  const turnOf = (side: Side, round: number): Turn => ({
    side,
    round,
    device: (history) => browser.openTab(side.newDevice(history)),
    measure: async (work, body, times) => results.add(work, side, await browser.costOf(side, body, times)),
    measureCode: () => results.add("Its code, gzipped", side, { processorMs: 0, wallMs: 0, bytes: takeCodeBytes() }),
  });
  for (const scene of SCENES) {
    const players = sides.filter(({ name }) => name !== "CoList" || !BULK_SCENES.includes(scene));
    for (const round of range(ROUNDS)) {
      // The order alternates, so that a change in the machine's speed affects each side alike.
      for (const side of round % 2 ? players.toReversed() : players) {
        takeCodeBytes();
        await scene(turnOf(side, round));
        await browser.closeTabs();
      }
    }
  }
  console.log(`\n${results.markdown()}\n`);
  print("Jazz, processor time of the worst row, ratio", results.worstRatio(), "x");
});
