/** One worker's jobs per second at a round trip of 50 ms, with one handler and with sixteen. Each job takes 20 ms. */
import { setTimeout as sleep } from "node:timers/promises";
import { createStream, generateOwnerKeys } from "remuda/admin";
import { Line } from "../support/line.js";
import { freePort } from "../support/ports.js";
import { expect, PRODUCTION, TOKEN, test } from "../support/programs.js";

const JOBS_PER_HANDLER = 40;

test("a worker at 50 ms", async ({ programs }) => {
  const address = `127.0.0.1:${await freePort()}`;
  const line = await Line.open(`http://${address}`);
  programs.cleanups.push(() => line.close());
  await programs.start([PRODUCTION, "--data", "data", "--listen", address, "--url", line.url]);
  const owner = { node: line.url, token: TOKEN, keys: generateOwnerKeys(), state: `${programs.folder}/state` };
  const admin = await createStream({ ...owner, name: "jobs", class: "standard" });
  const producer = await programs.own(admin.connect());
  await producer.createLane();
  line.latencyMs = 50;
  const worker = await programs.own(admin.connect());

  async function measure(concurrency: number): Promise<number> {
    const [group, count] = [{ lane: `jobs ${concurrency}`, group: "workers" }, JOBS_PER_HANDLER * concurrency];
    await producer.createGroup(group);
    const add = async () => (await producer.append({ lane: group.lane, payload: "job", ordered: false })).durable;
    await Promise.all(Array.from({ length: count }, add));
    const end = new AbortController();
    let [started, startMs] = [0, 0];
    const consuming = worker.consume({ ...group, concurrency, signal: end.signal }, () => {
      startMs ||= performance.now();
      if (++started === count) end.abort(new Error("done"));
      return sleep(20);
    });
    await expect(consuming).rejects.toThrow("done");
    const rate = (1_000 * count) / (performance.now() - startMs);
    console.log(`bench: queue at 50 ms, concurrency ${concurrency} = ${rate.toFixed(1)} jobs/s`);
    return rate;
  }
  const one = await measure(1);
  console.log(`bench: queue at 50 ms, concurrency 16 over 1 = ${((await measure(16)) / one).toFixed(1)} x`);
});
