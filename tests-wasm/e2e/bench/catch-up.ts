/** Catch-up on a default stream: socket, verification, IndexedDB and iterator. `REMUDA_RECORDS` sets the size. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Remuda } from "remuda";
import { WebSocketServer } from "ws";
import { DEFAULT_STREAM, put, startHosted } from "../support/hosted.js";
import { inBrowser, median, print } from "../support/measuring.js";
import { type Programs, test } from "../support/programs.js";
import { startVisitors } from "../support/visitors.js";

const RECORDS = Number(process.env.REMUDA_RECORDS ?? 100_000);
const STANDARD_RECORDS = 0.3 * RECORDS;
const PAYLOAD_BYTES = 256;
/** A delivery frame with that payload, without encryption and authors. */
const FRAME_BYTES = 540;
const BATCH = 1_000;
const PAGE_RECORDS = 5_000;
const ROUNDS = 3;
const LATEST = 50;

const write = (writer: Remuda): Promise<unknown> => put(writer, randomBytes(PAYLOAD_BYTES / 2).toString("hex"));

async function fill(writer: Remuda, count: number): Promise<void> {
  for (let written = 0; written < count; written += BATCH)
    await Promise.all(Array.from({ length: Math.min(BATCH, count - written) }, () => write(writer)));
}

/** Returns the address of an application whose stream has `count` records. */
async function startFilled(programs: Programs, streamClass: string, count: number): Promise<string> {
  const kind = { ...DEFAULT_STREAM, class: streamClass, state: `${programs.folder}/state-${streamClass}` };
  const team = await startHosted(programs, kind, [], `data-${streamClass}`);
  const writer = await team.join("writer");
  await fill(writer, count);
  await writer.close();
  return team.url;
}

/** The seconds from subscribing until the iterator has yielded `count` records of the writer. */
async function iterate([count, from]: [number, "start" | { last: number }]): Promise<number> {
  const remuda = await team.connection();
  await team.until(() => remuda.status.connection === "open");
  const startMs = performance.now();
  let left = count;
  for await (const item of remuda.subscribe({ lanes: ["chat"], from }))
    if (item.author === "writer" && --left === 0) return (performance.now() - startMs) / 1e3;
  throw new Error(`${left} records did not arrive`);
}

function catchUp(url: string, count: number): Promise<{ seconds: number; megabytes: number }> {
  return inBrowser(async (page) => {
    await page.goto(`${url}/team.html?access=/access`);
    await page.evaluate(() => cookieStore.set("user", "reader"));
    const seconds = await page.evaluate(iterate, [count, "start"]);
    const { heap, wasm } = await page.workerMemory();
    return { seconds, megabytes: (heap + wasm) / 1e6 };
  });
}

/** The peer: one row per message, and one strict transaction with the position per batch. Four batches are in flight. */
async function storeUnverified([url, count, batch]: [string, number, number]): Promise<number> {
  const request = indexedDB.open("peer");
  request.onupgradeneeded = () => request.result.createObjectStore("rows");
  const socket = Object.assign(new WebSocket(url), { binaryType: "arraybuffer" });
  await Promise.all([new Promise((done) => (request.onsuccess = done)), new Promise((done) => (socket.onopen = done))]);
  const [startMs, waiting] = [performance.now(), []];
  let position = 0;
  for (let ahead = 0; ahead < 4; ahead++) socket.send("more");
  await new Promise((resolve, reject) => {
    socket.onmessage = ({ data }) => {
      if (waiting.push(data) < batch) return;
      const transaction = request.result.transaction("rows", "readwrite", { durability: "strict" });
      const rows = transaction.objectStore("rows");
      for (const row of waiting.splice(0)) rows.put(row, ++position);
      rows.put(position, "position");
      transaction.onabort = reject;
      transaction.oncomplete = position === count ? resolve : () => socket.send("more");
    };
  });
  return (performance.now() - startMs) / 1e3;
}

async function timePeer(): Promise<number> {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  let left = RECORDS / BATCH;
  server.on("connection", (socket, { socket: stream }) =>
    socket.on("message", () => {
      if (left-- <= 0) return;
      const frame = randomBytes(FRAME_BYTES);
      stream.cork();
      for (let sent = 0; sent < BATCH; sent++) socket.send(frame);
      stream.uncork();
    }),
  );
  await once(server, "listening");
  const url = `ws://127.0.0.1:${server.address().port}`;
  return inBrowser((page) => page.evaluate(storeUnverified, [url, RECORDS, BATCH])).finally(() => server.close());
}

/** The bulk peer: pages over HTTP, stored in rows of 62 KiB with the position. The next page loads meanwhile. */
async function storePages([url, pages]: [string, number]): Promise<number> {
  const request = indexedDB.open("peer");
  request.onupgradeneeded = () => request.result.createObjectStore("rows");
  await new Promise((done) => (request.onsuccess = done));
  const load = async (): Promise<ArrayBuffer> => (await fetch(url, { method: "POST" })).arrayBuffer();
  const [startMs, rowBytes] = [performance.now(), 62 << 10];
  for (let [page, next] = [0, load()]; page < pages; page++) {
    const bytes = await next;
    if (page + 1 < pages) next = load();
    const transaction = request.result.transaction("rows", "readwrite", { durability: "strict" });
    const rows = transaction.objectStore("rows");
    for (let at = 0; at < bytes.byteLength; at += rowBytes) rows.put(bytes.slice(at, at + rowBytes), [page, at]);
    rows.put(page, "position");
    await new Promise((resolve, reject) => Object.assign(transaction, { oncomplete: resolve, onabort: reject }));
  }
  return (performance.now() - startMs) / 1e3;
}

async function timeBulkPeer(): Promise<number> {
  const page = randomBytes(FRAME_BYTES * PAGE_RECORDS);
  const server = createServer((_, response) => response.setHeader("access-control-allow-origin", "*").end(page));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return inBrowser((it) => it.evaluate(storePages, [url, RECORDS / PAGE_RECORDS])).finally(() => server.close());
}

test("beside an unverified client", async ({ programs }) => {
  const fastUrl = await startFilled(programs, "fast", RECORDS);
  const standardUrl = await startFilled(programs, "standard", STANDARD_RECORDS);
  const [ours, memory, theirs, bulk, standard]: number[][] = [[], [], [], [], []];
  for (let round = 0; round < ROUNDS; round++) {
    const { seconds, megabytes } = await catchUp(fastUrl, RECORDS);
    ours.push(seconds);
    memory.push(megabytes);
    theirs.push(await timePeer());
    bulk.push(await timeBulkPeer());
    standard.push((await catchUp(standardUrl, STANDARD_RECORDS)).seconds);
  }
  const name = `catch-up of ${RECORDS} records`;
  print(name, median(ours), "s");
  print(`${name}, worker memory`, median(memory), "MB");
  print(`${name}, unverified client`, median(theirs), "s");
  print(`${name}, over the unverified client`, median(theirs) / median(ours), "x");
  print(`${name}, unverified client that reads in bulk`, median(bulk), "s");
  print(`catch-up of ${STANDARD_RECORDS} standard records`, median(standard), "s");
  const rate = STANDARD_RECORDS / median(standard) / (RECORDS / median(theirs));
  print("standard records per second, over the unverified client", rate, "x");
});

test("a newcomer's latest 50", async ({ programs, context }) => {
  const { hosted, visit } = await startVisitors(programs, context, DEFAULT_STREAM);
  const writer = await hosted.join("writer");
  async function printDownload(name: string): Promise<void> {
    const { run, line, page } = await visit({ page: "team.html" });
    await run(iterate, [LATEST, { last: LATEST }]);
    print(name, line.bytesDown / 1e3, "kB");
    await page.close();
  }
  for (const count of [BATCH, RECORDS]) {
    await fill(writer, count);
    if (count === RECORDS) await printDownload("latest 50 of a burst");
    // People write one message at a time, so each has a batch of its own.
    for (let message = 0; message < LATEST; message++) await write(writer);
    await printDownload(`latest 50 after ${count} messages`);
  }
});
