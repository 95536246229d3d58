/** Types with `remuda/yjs`, and with y-websocket and y-indexeddb. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../support/measuring.js";
import { test } from "../support/programs.js";
import { compareYjs, type Figures, type Join, type Rounds } from "../support/yjs-peers.js";

declare const compare: typeof import("../pages/compare.js").compare;
declare const arrivals: number[];

const ROUNDS = 5;
/** Each member repeats its presence three times in this while. */
const IDLE_MS = 45_000;

/** Types one key into each of `count` documents, `rounds` times. The first round creates the lanes and is not counted. */
async function* typing(join: Join, count: number, rounds: number, idleMs = 0): Rounds<Record<string, number>> {
  const [writer, reader] = [await join(), await join()];
  for (const { run } of [writer, reader]) {
    await run(async (count) => {
      Object.assign(globalThis, { arrivals: [] });
      for (let number = 0; number < count; number++) {
        const provider = compare.open(`${number}-of-${count}`);
        const text = provider.doc.getText();
        if (count === 1) provider.awareness.setLocalState({ user: { name: "member", color: "#30bced" } });
        text.observe(() => {
          document.body.textContent = text.toJSON();
          arrivals.push(compare.now());
        });
      }
      await team.until(() => compare.opened.every(({ synced }) => synced));
    }, count);
  }
  const [sent, bytes]: number[][] = [[], []];
  const traffic = (): number => reader.line.bytesDown + reader.line.bytesUp;
  for (let round = 1; round <= rounds + 1; round++) {
    yield;
    const before = traffic();
    const type = async (): Promise<number> => {
      const atMs = compare.now();
      for (const { doc } of compare.opened) doc.getText().insert(0, "x");
      await new Promise((resolve) => setTimeout(resolve, 150));
      return atMs;
    };
    sent.push(await writer.run(type));
    await reader.run((all) => team.until(() => arrivals.length >= all), round * count);
    await sleep(30 * count);
    bytes.push(traffic() - before);
  }
  const arrived = await reader.run(() => arrivals);
  const idleRate = async (): Promise<number> => {
    const before = traffic();
    await sleep(idleMs);
    return ((traffic() - before) * 1e3) / idleMs;
  };
  // The first while includes the reader's check that the edits have a snapshot.
  const rates = idleRate().then(async (first) => [first, await idleRate()]);
  // Both sides are idle at the same time.
  yield;
  const [afterTyping, idle] = await rates;
  for (const { page } of [writer, reader]) await page.close();
  yield;
  const delays = sent.map((atMs, round) => (arrived[(round + 1) * count - 1] as number) - atMs);
  return { ms: median(delays.slice(1)), bytes: median(bytes.slice(1)), afterTyping, idle };
}

async function* scenario(join: Join): Rounds<Figures> {
  const one = yield* typing(join, 1, 100, IDLE_MS);
  const many = yield* typing(join, 100, ROUNDS);
  return {
    "edit to remote screen": [one.ms, "ms"],
    "reader's traffic per keystroke": [one.bytes, "B"],
    "idle traffic, the first 45 s after typing": [one.afterTyping, "B/s"],
    "idle traffic, two members present": [one.idle, "B/s"],
    "one edit in each of 100 documents": [many.ms, "ms"],
    "reader's traffic for those 100 edits": [many.bytes / 1e3, "kB"],
  };
}

test("typing", ({ programs }, info) => compareYjs(programs, info, scenario));
