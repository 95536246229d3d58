/** What a tenant with much typing behind it costs to read, to keep and to restore. `REMUDA_BATCHES` lists the ages. */
import type { Browser } from "@playwright/test";
import { fetchUnread, type Remuda } from "remuda";
import { recoverStream } from "remuda/admin";
import { exportEntries } from "remuda/inspect";
import { documentHeads, lanesOf, RemudaProvider } from "remuda/yjs";
import { editDocument, readDocument } from "remuda/yjs/keeper";
import * as Y from "yjs";
import {
  CHAT_MESSAGES,
  LANES,
  LATEST,
  NOTES,
  OLD_MESSAGES,
  readUntil,
  SHOWN_LOGS,
  type Site,
  showLogs,
  startAged,
} from "../support/aged-tenant.js";
import { median, print } from "../support/measuring.js";
import { expect, test } from "../support/programs.js";

const AGES = (process.env.REMUDA_BATCHES ?? "20000,200000").split(",").map(Number);
const ROUNDS = 7;
const NUMBERS = Array.from({ length: LANES }, (_, number) => number);
const KEYSTROKES_A_DAY = 20_000;
/** A restore of an older tenant would take most of the benchmark's time. */
const MAX_RESTORED = 20_000;

/** Each kind of work, in order. A device connects anew for each, and keeps its data. */
async function workOf({ visit, streams, url }: Site): Promise<Record<string, () => Promise<unknown>>> {
  const stream = await streams.get("aged");
  const as = (user: string, task: (remuda: Remuda) => Promise<unknown>) => () => visit("aged", user, task);
  const read = async () => expect((await readDocument(stream, "notes")).getText().toJSON()).toBe(NOTES);
  return {
    "a new device's chat of five old messages": as("newcomer", (remuda) =>
      readUntil(remuda, "old chat", `message ${OLD_MESSAGES}`),
    ),
    [`${SHOWN_LOGS} logs on a device that has missed half the batches`]: as("returner", showLogs),
    "a device's first log": as("prover", (remuda) => readUntil(remuda, "log 50", "entry")),
    "a further log": as("prover", (remuda) => readUntil(remuda, "log 150", "entry")),
    "a reopened chat": as("prover", (remuda) => readUntil(remuda, "quiet chat", "new", LATEST)),
    "a proven document": as("prover", async (remuda) => {
      const notes = new RemudaProvider(remuda, "notes", new Y.Doc());
      expect(await notes.whenProven()).toBe("proven");
      notes.doc.destroy();
    }),
    "a first `readDocument`": read,
    "a repeated `readDocument`": read,
    "an `editDocument` after it": () => editDocument(stream, "notes", (doc) => doc.getMap("flags").set("seen", true)),
    "`documentHeads` of all documents": as("reader", async (remuda) => {
      const lanes = await Promise.all(NUMBERS.map(async (it) => (await lanesOf(remuda, `page ${it}`)).document));
      expect(await documentHeads(remuda, lanes)).toHaveLength(LANES);
    }),
    "unread marks of all logs": async () => {
      const marks = NUMBERS.map((number) => ({ tenant: "aged", lane: `log ${number}`, position: null }));
      expect((await fetchUnread(`${url}/unread`, marks)).filter(({ isUnread }) => isUnread)).toHaveLength(LANES);
    },
    "an export of one log": as("reader", (remuda) => exportEntries(remuda, { lanes: ["log 50"], write() {} })),
  };
}

/** Makes the calls of the starter's page on a new device. Returns the time until it has the notes and the chat. */
async function timeStarter(browser: Browser, { url }: Site, tenant: string): Promise<number> {
  const page = await browser.newPage();
  await page.goto(`${url}/team.html?access=/${tenant}`);
  const ms = await page.evaluate(async (last) => {
    const startMs = performance.now();
    team.open("notes");
    const chat = await (await team.connection()).messages("chat", { from: { last } });
    for await (const list of chat.list()) if (list.length === last) break;
    await team.until(() => team.text.length > 0);
    return performance.now() - startMs;
  }, CHAT_MESSAGES);
  await page.close();
  return ms;
}

/** The new tenant has everything but the keystrokes, so the difference is theirs. */
async function printStorage({ streams, owner }: Site, batches: number): Promise<void> {
  const [young, aged] = await Promise.all(["new", "aged"].map(async (name) => (await streams.get(name)).usage()));
  const budgetBytes = (aged.recordBytes - young.recordBytes) / batches;
  print(`${batches} batches, a keystroke on disk`, (aged.diskBytes - young.diskBytes) / batches, "bytes");
  print(`${batches} batches, the default budget`, aged.limitBytes / budgetBytes / KEYSTROKES_A_DAY, "days");
  if (batches > MAX_RESTORED) return;
  const startMs = performance.now();
  await recoverStream({ ...owner, name: "aged", confirm: () => true });
  print(`${batches} batches, a restore of each`, (performance.now() - startMs) / batches, "ms");
}

for (const batches of AGES)
  test(`a tenant with ${batches} batches of typing`, async ({ programs, browser }) => {
    const site = await startAged(programs, batches);
    const times = { new: [] as number[], aged: [] as number[] };
    for (let round = 0; round < ROUNDS; round++)
      for (const [tenant, all] of Object.entries(times)) all.push(await timeStarter(browser, site, tenant));
    print(`${batches} batches, the starter`, median(times.aged), "ms");
    print(`${batches} batches, the starter over a new tenant`, median(times.aged) / median(times.new), "x");
    for (const [name, work] of Object.entries(await workOf(site))) {
      const { bytesDown, requests } = site.line;
      const startMs = performance.now();
      await work();
      print(`${batches} batches, ${name}`, (site.line.bytesDown - bytesDown) / 1_000, "kB");
      print(`${batches} batches, ${name}, requests`, site.line.requests - requests, "requests");
      print(`${batches} batches, ${name}, time`, performance.now() - startMs, "ms");
    }
    await printStorage(site, batches);
  });
