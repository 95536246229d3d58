/** Catch-up from a filled provider: socket, verification, IndexedDB and iterator. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { WebSocketServer } from "ws";
import { connectPage, inBrowser, LANE, median, print, takePosition, timeCatchUp } from "../support/measuring.js";
import type { Provider } from "../support/provider.js";
import { test } from "../support/test.js";

const RECORDS = 100_000;
const PAYLOAD_BYTES = 256;
/** A delivery frame with that payload. */
const FRAME_BYTES = 540;
const BATCH = 1_000;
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
  { verification = "full-stream", scheme = "ws" } = {},
): Promise<{ seconds: number; memory: number }> {
  return inBrowser(async (page) => {
    if (verification === "full-stream") await takePosition(page, provider);
    await fill(provider, count);
    await connectPage(page, provider, { scheme });
    const seconds = await timeCatchUp(page, count, PAYLOAD_BYTES, verification);
    const { heap, wasm } = await page.workerMemory();
    await provider.dispose();
    return { seconds, memory: (heap + wasm) / 1e6 };
  });
}

/** The peer: one row per message, and one strict transaction with the position per batch. Four batches are in flight. */
async function storeUnverified([url, count, batch, stores]: [string, number, number, boolean]): Promise<number> {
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
      for (const row of waiting.splice(0)) if (++position && stores) rows.put(row, position);
      rows.put(position, "position");
      transaction.onabort = reject;
      transaction.oncomplete = position === count ? resolve : () => socket.send("more");
    };
  });
  return (performance.now() - startMs) / 1e3;
}

async function timePeer(stores = true): Promise<number> {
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
  return inBrowser((page) => page.evaluate(storeUnverified, [url, RECORDS, BATCH, stores])).finally(() =>
    server.close(),
  );
}

const FILLABLE = { writer: 0, control: true };

test("beside an unverified client", async ({ provide }) => {
  const [ours, theirs]: number[][] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push((await catchUp(await provide(FILLABLE), RECORDS)).seconds);
    theirs.push(await timePeer());
  }
  print("catch-up of 100,000 records", median(ours), "s");
  print("catch-up of 100,000 records, unverified client", median(theirs), "s");
  print("catch-up of 100,000 records, over the unverified client", median(theirs) / median(ours), "x");
});

test("the share of the WebSocket", async ({ provide }) => {
  print("receiving 100,000 WebSocket messages and dropping them", await timePeer(false), "s");
  const { seconds } = await catchUp(await provide(FILLABLE), RECORDS, { scheme: "http" });
  print("catch-up of 100,000 records over long-poll", seconds, "s");
});

test("ten times the records", async ({ provide }) => {
  const few = await catchUp(await provide(FILLABLE), RECORDS);
  const many = await catchUp(await provide(FILLABLE), 10 * RECORDS);
  print("catch-up of 1,000,000 records", many.seconds, "s");
  print("catch-up of 1,000,000 records, time over that of 100,000", many.seconds / few.seconds, "x");
  print("worker memory after 100,000 records", few.memory, "MB");
  print("worker memory after 1,000,000 records", many.memory, "MB");
});

test("a standard stream", async ({ provide }) => {
  const { seconds } = await catchUp(await provide({ ...FILLABLE, more: ["--class", "standard"] }), 10_000, {
    verification: "receipts",
  });
  print("catch-up of 10,000 records with a receipt each", seconds, "s");
});
