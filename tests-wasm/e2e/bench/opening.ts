/**
 * Serial round trips of a first visit, from `connect(url)` to the first verified record of an encrypted stream.
 * They are the extra time on a slow line, divided by its round-trip time. TCP and TLS handshakes are not delayed.
 */
import { put } from "../support/hosted.js";
import { median, print } from "../support/measuring.js";
import { test } from "../support/programs.js";
import { startVisitors } from "../support/visitors.js";

const [QUICK_MS, SLOW_MS] = [100, 400];

async function firstRecord(options: object): Promise<number> {
  const startMs = performance.now();
  for await (const item of (await team.connection()).subscribe({ lanes: ["chat"], ...options }))
    if (item.payload?.length === 5) return performance.now() - startMs;
  throw new Error("no record arrived");
}

for (const [kind, options] of Object.entries({ standard: {}, fast: { from: "start" } }))
  test(`first record, ${kind}`, async ({ programs, context }) => {
    const { hosted, visit } = await startVisitors(programs, context, { class: kind });
    await put(await hosted.join("writer"), "hello");
    const time = async (latencyMs: number): Promise<number> => {
      const { page, run } = await visit({ page: "team.html", latencyMs });
      const ms = await run(firstRecord, options);
      await page.close();
      return ms;
    };
    const trips: number[] = [];
    for (let round = 0; round < 3; round++)
      trips.push(((await time(SLOW_MS)) - (await time(QUICK_MS))) / (SLOW_MS - QUICK_MS));
    print(`first verified record, ${kind} stream`, median(trips), "round trips");
  });
