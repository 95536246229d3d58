/** Resident memory of a watch over ten times the records. */
import { type WatchEvent, watch } from "remuda/monitor";
import { test } from "../support/test.js";

const RECORDS = Number(process.env.REMUDA_WATCH_RECORDS ?? 100_000);

test("memory of a watch", async ({ provide }) => {
  const provider = await provide({ writer: 1000 });
  const end = new AbortController();
  const sizes: number[] = [];
  let records = 0;
  const onEvent = (event: WatchEvent): void => {
    if (event.type !== "recording") return;
    records += event.report.records;
    if (records < RECORDS / 10) return;
    sizes.push(process.memoryUsage.rss() / 1e6);
    if (records >= RECORDS) end.abort();
  };
  await watch(provider.url, { onEvent, segmentMs: 2000, signal: end.signal });
  const [first = NaN, last = NaN] = [sizes[0], sizes.at(-1)];
  console.log(`bench: watch, memory after ${records} records = ${last.toFixed(1)} MB`);
  console.log(`bench: watch, memory after ten times the records = ${(last / first).toFixed(2)} times`);
});
