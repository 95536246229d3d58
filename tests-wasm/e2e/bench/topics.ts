/** Many topics of a real backend: followed, caught up, and resumed by another page, over a profile on the disk; how long, and in what memory. */
import { publishAll, publishIdentities, welcome } from "../support/backend.js";
import { Devtools } from "../support/devtools.js";
import { servePackage } from "../support/package.js";
import { test } from "../support/test.js";

/** Above 10,000 they are split over several streams. */
const COUNTS = (process.env["REMUDA_TOPICS"] ?? "100,1000,10000,25000").split(",").map(Number);

const WORKER = `import { serveTopics } from "/pkg/dist/streaming-worker.js";
  serveTopics({ process: ({ kind, payload }) => kind === "welcome"
    ? { outcome: "joined", group: "00" + new TextDecoder().decode(payload), epoch: 1n, state: new Uint8Array(32) }
    : { outcome: "applied", state: new Uint8Array(32) } });`;

/** Opens topics in a page of its own; answers how long it took until all were streamed and complete, and the memory of their worker in bytes. */
async function follow(browser: Devtools, url: string, backend: string, count: number, isNew: boolean, welcomes?: string): Promise<{ seconds: number; bytes: number }> {
  const page = await browser.newPage();
  await page.goto(url);
  const seconds = await page.evaluate(
    async ({ backend, count, isNew, welcomes }) => {
      const path = "/pkg/dist/streaming.js";
      const { openTopics, topicOf } = (await import(path)) as typeof import("../../../pkg/src/streaming.js");
      const started = performance.now();
      const worker = () => new Worker("/worker.js", { type: "module" });
      const topics = await openTopics({ endpoint: backend, allowLoopback: true, database: `bench ${count}`, worker });
      if (welcomes) await topics.follow([welcomes]);
      else if (isNew) await topics.follow(Array.from({ length: count }, (_, number) => topicOf("identity", number.toString(16).padStart(64, "0"))));
      while (topics.status.active < count || !topics.status.isCaughtUp) {
        if (topics.status.failure) throw new Error(topics.status.failure.meaning);
        await new Promise((changed) => topics.addEventListener("status", changed, { once: true }));
      }
      Object.assign(window, { topics });
      return (performance.now() - started) / 1_000;
    },
    { backend, count, isNew, welcomes },
  );
  const { heap, wasm } = await page.workerMemory();
  await page.evaluate(() => (window as unknown as { topics: { close(): Promise<void> } }).topics.close());
  await page.close();
  return { seconds, bytes: heap + wasm };
}

/** Prints what ten times the count costs. The target is at most eleven times. */
function printRatios(name: string, costs: Map<number, { seconds: number; bytes: number }>): void {
  for (const [count, few] of costs) {
    const many = costs.get(10 * count);
    if (!many) continue;
    console.log(`bench: ${10 * count} against ${count} ${name}, time = ${(many.seconds / few.seconds).toFixed(1)} x`);
    console.log(`bench: ${10 * count} against ${count} ${name}, memory = ${(many.bytes / few.bytes).toFixed(1)} x`);
  }
}

test("welcomes", async ({ provide }) => {
  const { url, close } = await servePackage(async (path) => (path === "/worker.js" ? { type: "text/javascript", text: WORKER } : null));
  const provider = await provide({ writer: 0 });
  const costs = new Map();
  for (const [installation, count] of [100, 1_000, 10_000].entries()) {
    await publishAll(provider.url, Array.from({ length: count }, (_, group) => welcome(installation, Buffer.from(group.toString(16).padStart(32, "0")))));
    const browser = new Devtools();
    try {
      costs.set(count, await follow(browser, url, provider.url, count + 1, true, `01${`0${installation}`.repeat(32)}`));
      console.log(`bench: ${count.toLocaleString("en")} welcomes installed and followed = ${costs.get(count).seconds.toFixed(2)} s`);
    } finally {
      await browser.kill();
    }
  }
  printRatios("welcomes", costs);
  await close();
});

test("topics", async ({ provide }) => {
  const { url, close } = await servePackage(async (path) => (path === "/worker.js" ? { type: "text/javascript", text: WORKER } : null));
  const provider = await provide({ writer: 0 });
  await publishIdentities(provider.url, Math.max(...COUNTS));
  const costs = new Map();
  for (const count of COUNTS) {
    const browser = new Devtools();
    try {
      const name = `${count.toLocaleString("en")} topics`;
      for (const [what, isNew] of [["followed and caught up", true], ["resumed", false]] as const) {
        const { seconds, bytes } = await follow(browser, url, provider.url, count, isNew);
        if (isNew) costs.set(count, { seconds, bytes });
        console.log(`bench: ${name} ${what} = ${seconds.toFixed(2)} s`);
        console.log(`bench: ${name} ${what}, heap and WebAssembly of the worker = ${(bytes / 1e6).toFixed(1)} MB`);
      }
    } finally {
      await browser.kill();
    }
  }
  printRatios("topics", costs);
  await close();
});
