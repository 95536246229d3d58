import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ENGINES, FULL, Machine } from "../../support/machine.mjs";
import { randomness } from "../support/random.js";
import { expect, test } from "../support/test.js";
import { World } from "../support/world.js";

/** Kills in each engine; `REMUDA_KILLS` says how many in all of them. */
const KILLS = { chromium: FULL ? 20 : 4, firefox: 4, webkit: 4 };
/** Records that a life appends, if it lives long enough. */
const APPENDS = 12;

for (const engine of ENGINES) {
  test(`browser and provider are killed in ${engine}: what was acknowledged is found, and durable once, in order`, async ({ provide }) => {
    const kills = Number(process.env["REMUDA_KILLS"] ?? KILLS[engine]);
    test.setTimeout(60_000 + kills * 20_000);
    const seed = Number(process.env["REMUDA_SEED"] ?? Math.floor(Math.random() * 2 ** 32));
    console.log(`kill -9 of ${engine} and provider, ${kills} times, REMUDA_SEED=${seed}`);
    const random = randomness(seed);
    const provider = await provide({ writer: 0, more: ["--class", "standard", "--encrypted"] });
    const profile = mkdtempSync(join(tmpdir(), "remuda-profile-"));
    const machine = await Machine.start(engine, profile);
    const world = new World(provider);
    await world.open();
    let kill: (() => Promise<void>) | null = null;
    const until = (holds: () => boolean, message: string) => expect.poll(() => world.wrong.length > 0 || holds(), { message, timeout: 30_000 }).toBe(true);
    try {
      for (let killed = 0; killed < kills; ) {
        kill = machine.open(world.begin(random() < 0.5 ? "page" : "worker", APPENDS));
        const { size } = world.durable;
        // Most lives get to work; the others end wherever the moment falls, while loading, opening or signing in.
        const wanted = Math.max(size, Math.min(kills, APPENDS / 2));
        if (killed === 0 || random() < 0.7) await until(() => world.durable.size > wanted, "a life makes records");
        else await sleep(random() * 1_500);
        await sleep(random() * 200);
        for (; killed < kills - 1 && random() < 0.4; killed++) {
          await provider.end("SIGKILL");
          await sleep(random() * 100);
          await provider.start();
          await sleep(random() * 300);
        }
        await kill();
        world.silence();
        killed += 1;
      }
      kill = machine.open(world.begin("page", 1));
      await until(() => world.queued.size > 0 && world.told > 0 && world.isSettled, "all that was queued is a record, and was handed out");
      expect(world.wrong).toEqual([]);

      const { records } = world;
      const texts = records.map(([, text]) => text!);
      const place = (text: string) => text.split(".").map(Number) as [number, number];
      const inOrder = [...new Set(texts)].sort((a, b) => place(a)[0] - place(b)[0] || place(a)[1] - place(b)[1]);
      expect(texts, "each record once, in the order in which it was appended").toEqual(inOrder);
      const sequences = new Map(records.map(([sequence, text]) => [text, sequence]));
      for (const [text, sequence] of world.durable) expect(sequences.get(text), `${text} is where it was said to be`).toBe(sequence);
      expect(texts.length).toBeGreaterThan(kills);
      console.log(`${engine}: ${texts.length} records, ${world.leases} leases`);
    } finally {
      await kill?.();
      await machine.end();
      await world.close();
      rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
    }
  });
}
