/** Catch-up from a filled provider: socket, verification, IndexedDB and iterator. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createRelay, connect as dial } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer } from "ws";
import { connectPage, inBrowser, LANE, median, print, takePosition, timeCatchUp } from "../support/measuring.js";
import type { Provider } from "../support/provider.js";
import { test } from "../support/test.js";

const RECORDS = 100_000;
const STANDARD_RECORDS = 30_000;
const PAYLOAD_BYTES = 256;
/** A delivery frame with that payload. */
const FRAME_BYTES = 540;
const BATCH = 1_000;
const PAGE_RECORDS = 5_000;
const ROUNDS = 3;

async function fill(provider: Provider, count: number): Promise<void> {
  for (let written = 0; written < count; written += BATCH)
    await provider.control("write", {
      lane: LANE,
      text: randomBytes(0.75 * PAYLOAD_BYTES).toString("base64"),
      times: BATCH,
    });
}

function catchUp(
  provider: Provider,
  count: number,
  verification = "full-stream",
): Promise<{ seconds: number; memory: number }> {
  return inBrowser(async (page) => {
    if (verification === "full-stream") await takePosition(page, provider);
    await fill(provider, count);
    await connectPage(page, provider);
    const seconds = await timeCatchUp(page, count, PAYLOAD_BYTES, verification);
    const { heap, wasm } = await page.workerMemory();
    await provider.dispose();
    return { seconds, memory: (heap + wasm) / 1e6 };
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

/** The bytes that a newcomer receives from the provider until it has the latest 50 records. */
function newcomerBytes(provider: Provider): Promise<number> {
  return inBrowser(async (page) => {
    let bytes = 0;
    const relay = createRelay((near) => {
      const far = dial(Number(new URL(provider.url).port), "127.0.0.1");
      far.on("data", (data) => (bytes += data.length));
      for (const socket of [near, far]) socket.on("error", () => [near, far].map((it) => it.destroy()));
      near.pipe(far).pipe(near);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
    await connectPage(page, provider, { node: url, socket: url });
    await page.evaluate(async (lane) => {
      let left = 50;
      for await (const _ of client.subscribe({ lanes: [lane], verification: "scoped-proofs", from: { last: 50 } }))
        if (--left === 0) break;
    }, LANE);
    relay.close();
    return bytes;
  });
}

const FILLABLE = { writer: 0, control: true };

test("beside an unverified client", async ({ provide }) => {
  const [ours, theirs, bulk, standard]: number[][] = [[], [], [], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push((await catchUp(await provide(FILLABLE), RECORDS)).seconds);
    theirs.push(await timePeer());
    bulk.push(await timeBulkPeer());
    const provider = await provide({ ...FILLABLE, more: ["--class", "standard"] });
    standard.push((await catchUp(provider, STANDARD_RECORDS, "receipts")).seconds);
  }
  print("catch-up of 100,000 records", median(ours), "s");
  print("catch-up of 100,000 records, unverified client", median(theirs), "s");
  print("catch-up of 100,000 records, over the unverified client", median(theirs) / median(ours), "x");
  print("catch-up of 100,000 records, unverified client that reads in bulk", median(bulk), "s");
  print("catch-up of 30,000 standard records", median(standard), "s");
  const rate = STANDARD_RECORDS / median(standard) / (RECORDS / median(theirs));
  print("standard records per second, over the unverified client", rate, "x");
});

test("ten times the records", async ({ provide }) => {
  const few = await catchUp(await provide(FILLABLE), RECORDS);
  const many = await catchUp(await provide(FILLABLE), 10 * RECORDS);
  print("catch-up of 1,000,000 records", many.seconds, "s");
  print("catch-up of 1,000,000 records, time over that of 100,000", many.seconds / few.seconds, "x");
  print("worker memory after 100,000 records", few.memory, "MB");
  print("worker memory after 1,000,000 records", many.memory, "MB");
});

test("a newcomer's latest 50", async ({ provide }) => {
  for (const count of [1_000, RECORDS]) {
    const provider = await provide(FILLABLE);
    await fill(provider, count);
    await sleep(300);
    if (count === RECORDS) print("latest 50 inside a batch of 1,000", (await newcomerBytes(provider)) / 1e3, "kB");
    // People write one message at a time, so each has a batch of its own.
    for (let message = 0; message < 50; message++) {
      await provider.control("write", { lane: LANE, text: "m".repeat(PAYLOAD_BYTES), times: 1 });
      await sleep(150);
    }
    print(`latest 50 after ${count} messages`, (await newcomerBytes(provider)) / 1e3, "kB");
  }
});
