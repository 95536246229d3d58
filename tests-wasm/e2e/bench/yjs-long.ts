/** Opens a long document with `remuda/yjs`, and with y-websocket and y-indexeddb. */
import { setTimeout as sleep } from "node:timers/promises";
import { editingTrace, type Patch } from "../support/editing-trace.js";
import { median } from "../support/measuring.js";
import { test } from "../support/programs.js";
import { compareYjs, type Figures, type Join, type Rounds } from "../support/yjs-peers.js";

declare const compare: typeof import("../pages/compare.js").compare;

const UPDATES = Number(process.env.REMUDA_RECORDS ?? 50_000);
const ROUNDS = Number(process.env.REMUDA_ROUNDS ?? 15);

/** Sends one message for each update, as typing at a person's pace would. Returns the text. */
async function replay(json: string): Promise<string> {
  const doc = compare.isRemuda ? new team.Y.Doc() : compare.open("long", false).doc;
  const sending: Promise<unknown>[] = [];
  await team.until(() => compare.opened.every(({ synced }) => synced));
  if (compare.isRemuda) {
    const remuda = await team.connection();
    const { document: lane } = await team.lanesOf(remuda, "long");
    await team.until(() => remuda.status.connection === "open");
    doc.on("update", (update) => sending.push(remuda.send({ lane, payload: Uint8Array.from([0, ...update]) })));
  }
  const text = doc.getText();
  for (const [at, deleted, inserted] of JSON.parse(json) as Patch[]) {
    doc.transact(() => {
      text.delete(at, deleted);
      text.insert(at, inserted);
    });
    if (sending.length >= 128) await sending.shift();
  }
  await Promise.all(sending);
  return text.toJSON();
}

type Times = { textMs: number; syncedMs: number };

async function timeOpening([expected, isOnline, isStored]: readonly [string, boolean, boolean?]): Promise<Times> {
  const startMs = performance.now();
  const provider = compare.opened[0] ?? compare.open("long", isStored);
  const text = provider.doc.getText();
  await team.until(() => text.length === expected.length && `${text}` === expected);
  const textMs = performance.now() - startMs;
  await team.until(() => provider.synced || !isOnline);
  return { textMs, syncedMs: performance.now() - startMs };
}

async function* longDocument(join: Join): Rounds<Figures> {
  const [reader, writer] = [await join(), await join()];
  // Remuda's reader stores every update as it comes. y-indexeddb compacts to one row either way, so it starts afterwards.
  await reader.run(async () => {
    compare.open("long", false).doc.getMap("about").set("created", true);
    await team.provider?.whenDurable();
  });
  const text = await writer.run(replay, JSON.stringify(editingTrace(UPDATES)));
  await reader.run(timeOpening, [text, true] as const);
  if (!(await reader.run(() => compare.isRemuda))) await reader.page.reload();
  await reader.run(timeOpening, [text, true] as const);
  await writer.page.close();
  await sleep(3_000);
  const stored = await reader.run(async () => (await team.stored()).length);
  await reader.offline();
  await reader.page.reload();
  const [reopening, joining]: Times[][] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    yield;
    for (const member of [await reader.newTab(), await join()]) {
      await sleep(500);
      (member.line.isCut ? reopening : joining).push(
        await member.run(timeOpening, [text, !member.line.isCut] as const),
      );
      await member.page.close();
    }
  }
  return {
    [`new client alone, first text, ${UPDATES} updates`]: [median(joining.map(({ textMs }) => textMs)), "ms"],
    [`new client alone, synced, ${UPDATES} updates`]: [median(joining.map(({ syncedMs }) => syncedMs)), "ms"],
    [`offline reopen, ${UPDATES} updates`]: [median(reopening.map(({ textMs }) => textMs)), "ms"],
    [`stored values, ${UPDATES} updates`]: [stored / 1e3, "kB"],
  };
}

test("a long document", ({ programs }, info) => compareYjs(programs, info, longDocument));
