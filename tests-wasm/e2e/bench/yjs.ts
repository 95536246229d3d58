/**
 * `remuda/yjs` beside y-websocket with y-indexeddb, each member with a profile on the disk.
 * Remuda uses `connect(url)` on an encrypted stream of `remuda-provider`.
 * `REMUDA_TRACE` names a `.json.gz` in the format of josephg/editing-traces. Without it a trace is generated.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { chromium } from "@playwright/test";
import { build } from "vite";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import { median } from "../support/measuring.js";
import { PAGES } from "../support/pages.js";
import { freePort, test } from "../support/programs.js";
import { randomness } from "../support/random.js";
import { ROOT } from "../support/root.js";
import type { Teammate } from "../support/team.js";
import { startVisitors } from "../support/visitors.js";

declare const compare: typeof import("../pages/compare.js").compare;
declare const arrivals: number[];
type Patch = [at: number, deleted: number, inserted: string];
type Join = () => Promise<Teammate>;
type Figures = Record<string, [value: number, unit: string]>;

const UPDATES = 50_000;
const ROUNDS = 5;
/** Each member repeats its presence three times in this while. */
const IDLE_MS = 45_000;

function trace(): Patch[] {
  if (process.env.REMUDA_TRACE) {
    const { txns } = JSON.parse(gunzipSync(readFileSync(process.env.REMUDA_TRACE)).toString());
    return txns.flatMap(({ patches }: { patches: Patch[] }) => patches).slice(0, UPDATES);
  }
  const random = randomness(1);
  let [cursor, length] = [0, 0];
  return Array.from({ length: UPDATES }, (): Patch => {
    if (random() < 0.02) cursor = Math.floor(random() * length);
    const deletes = cursor > 0 && random() < 0.06;
    length += deletes ? -1 : 1;
    return deletes ? [--cursor, 1, ""] : [cursor++, 0, "etaoin shr".charAt(random() * 10)];
  });
}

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

async function timeOpening([expected, isOnline, isStored]: readonly [string, boolean, boolean?]): Promise<number> {
  const startMs = performance.now();
  const provider = compare.opened[0] ?? compare.open("long", isStored);
  const text = provider.doc.getText();
  await team.until(() => text.length === expected.length && (provider.synced || !isOnline) && `${text}` === expected);
  return performance.now() - startMs;
}

async function longDocument(join: Join): Promise<Figures> {
  const [reader, writer] = [await join(), await join()];
  // Remuda's reader stores every update as it comes. y-indexeddb compacts to one row either way, so it starts afterwards.
  await reader.run(async () => {
    compare.open("long", false).doc.getMap("about").set("created", true);
    await team.provider?.whenDurable();
  });
  const text = await writer.run(replay, JSON.stringify(trace()));
  await reader.run(timeOpening, [text, true] as const);
  if (!(await reader.run(() => compare.isRemuda))) await reader.page.reload();
  await reader.run(timeOpening, [text, true] as const);
  await writer.page.close();
  await sleep(3_000);
  const stored = await reader.run(async () => (await team.stored()).length);
  await reader.offline();
  await reader.page.reload();
  const [reopening, joining]: number[][] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    for (const member of [await reader.newTab(), await join()]) {
      await sleep(500);
      (member.line.isCut ? reopening : joining).push(
        await member.run(timeOpening, [text, !member.line.isCut] as const),
      );
      await member.page.close();
    }
  }
  return {
    "new client alone, 50,000 updates": [median(joining), "ms"],
    "offline reopen, 50,000 updates": [median(reopening), "ms"],
    "stored values, 50,000 updates": [stored / 1e3, "kB"],
  };
}

/** Types one key into each of `count` documents, `rounds` times. The first round creates the lanes and is not counted. */
async function typing(join: Join, count: number, rounds: number, idleMs = 0): Promise<Record<string, number>> {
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
  const [afterTyping, idle] = [await idleRate(), await idleRate()];
  for (const { page } of [writer, reader]) await page.close();
  const delays = sent.map((atMs, round) => (arrived[(round + 1) * count - 1] as number) - atMs);
  return { ms: median(delays.slice(1)), bytes: median(bytes.slice(1)), afterTyping, idle };
}

test("yjs", async ({ programs }, info) => {
  const rollupOptions = { input: { compare: "compare.html" } };
  await build({ configFile: join(PAGES, "../vite.config.ts"), build: { rollupOptions, emptyOutDir: false } });
  const context = await programs.own(chromium.launchPersistentContext(info.outputPath("profile"), LAUNCH_OPTIONS));
  const { visit } = await startVisitors(programs, context);
  const env = { HOST: "127.0.0.1", PORT: String(await freePort()) };
  await programs.start(
    [process.execPath, join(ROOT, "node_modules/@y/websocket-server/src/server.js")],
    /running/,
    env,
  );
  const measure = async (kind: string, server?: string): Promise<Figures> => {
    const member: Join = () => visit({ page: "compare.html", parameters: { kind }, server });
    const [long, one, many] = [
      await longDocument(member),
      await typing(member, 1, 100, IDLE_MS),
      await typing(member, 100, ROUNDS),
    ];
    return {
      ...long,
      "edit to remote screen": [one.ms, "ms"],
      "reader's traffic per keystroke": [one.bytes, "B"],
      "idle traffic, the first 45 s after typing": [one.afterTyping, "B/s"],
      "idle traffic, two members present": [one.idle, "B/s"],
      "one edit in each of 100 documents": [many.ms, "ms"],
      "reader's traffic for those 100 edits": [many.bytes / 1e3, "kB"],
    };
  };
  const [ours, theirs] = [await measure("remuda"), await measure("y-websocket", `http://${env.HOST}:${env.PORT}`)];
  for (const [name, [value, unit]] of Object.entries(ours)) {
    console.log(`bench: Yjs, ${name} = ${value.toFixed(1)} ${unit}`);
    console.log(`bench: Yjs, ${name}, y-websocket = ${theirs[name][0].toFixed(1)} ${unit}`);
    console.log(`bench: Yjs, ${name}, ratio = ${(value / theirs[name][0]).toFixed(2)} x`);
  }
});
