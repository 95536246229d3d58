/** What reading costs on a tenant with much typing behind it. `REMUDA_BATCHES` lists the ages. */
import type { Browser } from "@playwright/test";
import { fetchUnread, type Remuda } from "remuda";
import { exportEntries } from "remuda/inspect";
import { documentHeads, lanesOf, RemudaProvider } from "remuda/yjs";
import { editDocument, readDocument } from "remuda/yjs/keeper";
import * as Y from "yjs";
import { CHAT_MESSAGES, LANES, LATEST, NOTES, readUntil, type Site, startAged } from "../support/aged-tenant.js";
import { median, print } from "../support/measuring.js";
import { expect, test } from "../support/programs.js";

const AGES = (process.env.REMUDA_BATCHES ?? "20000,200000").split(",").map(Number);
const ROUNDS = 7;
const NUMBERS = Array.from({ length: LANES }, (_, number) => number);
const SKIPS = { prove: false };

/** Each kind of work, in order. A device connects anew for each, and keeps its data. */
async function workOf({ visit, streams, url }: Site): Promise<Record<string, () => Promise<unknown>>> {
  const stream = await streams.get("aged");
  const as = (user: string, task: (remuda: Remuda) => Promise<unknown>) => () => visit("aged", user, task);
  const read = async () => expect((await readDocument(stream, "notes")).getText().toJSON()).toBe(NOTES);
  return {
    "a device's first log": as("prover", (remuda) => readUntil(remuda, "log 50", "entry")),
    "a further log": as("prover", (remuda) => readUntil(remuda, "log 150", "entry")),
    "a reopened chat": as("prover", (remuda) => readUntil(remuda, "quiet chat", "new", LATEST)),
    "a proven document": as("prover", async (remuda) => {
      const notes = new RemudaProvider(remuda, "notes", new Y.Doc());
      expect(await notes.whenProven()).toBe("proven");
      notes.doc.destroy();
    }),
    "a first log with `prove: false`": as("skipper", (remuda) => readUntil(remuda, "log 50", "entry", SKIPS)),
    "a reopened chat with `prove: false`": as("skipper", (remuda) =>
      readUntil(remuda, "quiet chat", "new", { ...LATEST, ...SKIPS }),
    ),
    "a first `readDocument`": read,
    "a repeated `readDocument`": read,
    "an `editDocument` after it": () => editDocument(stream, "notes", (doc) => doc.getMap("flags").set("seen", true)),
    "`documentHeads` of all documents": as("skipper", async (remuda) => {
      const lanes = await Promise.all(NUMBERS.map(async (it) => (await lanesOf(remuda, `page ${it}`)).document));
      expect(await documentHeads(remuda, lanes)).toHaveLength(LANES);
    }),
    "unread marks of all logs": async () => {
      const marks = NUMBERS.map((number) => ({ tenant: "aged", lane: `log ${number}`, position: null }));
      expect((await fetchUnread(`${url}/unread`, marks)).filter(({ isUnread }) => isUnread)).toHaveLength(LANES);
    },
    "an export of one log": as("skipper", (remuda) => exportEntries(remuda, { lanes: ["log 50"], write() {} })),
  };
}

/** Makes the calls of the starter's page on a new device. Returns the time until it has the notes and the chat. */
async function timeStarter(browser: Browser, { url }: Site, tenant: string): Promise<number> {
  const page = await browser.newPage();
  await page.goto(`${url}/team.html?access=/${tenant}`);
  const ms = await page.evaluate(async (last) => {
    const startMs = performance.now();
    team.open("notes");
    const chat = await (await team.connection()).messages("chat", { from: { last }, prove: false });
    for await (const list of chat.list()) if (list.length === last) break;
    await team.until(() => team.text.length > 0);
    return performance.now() - startMs;
  }, CHAT_MESSAGES);
  await page.close();
  return ms;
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
  });
