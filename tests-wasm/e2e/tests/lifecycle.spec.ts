/** A seeded year of a team with documents, chats and a work queue. `REMUDA_SEED` sets the first seed. */
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { Postgres } from "../support/postgres.js";
import { expect, freePort, test } from "../support/programs.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const FOLDER = join(import.meta.dirname, "../lifecycle");

const seeds = (count: number, variant: string) =>
  Array.from({ length: count }, (_, index) => ({ seed: FIRST_SEED + index, variant }));
const VARIANTS = FULL ? [...seeds(8, " with authors"), ...seeds(8, " on PostgreSQL")] : [];

for (const { seed, variant } of [...seeds(FULL ? 100 : 1, ""), ...VARIANTS]) {
  test(`a year${variant}, seed ${seed}.`, async ({ programs }) => {
    test.skip(process.platform !== "linux", "The full disk needs prlimit, and the memory check needs /proc.");
    test.setTimeout(900_000);
    const command = [process.execPath, join(FOLDER, "year.mjs"), `${seed}`, `${await freePort()}`];
    const env = {
      NODE_OPTIONS: `--require ${JSON.stringify(join(FOLDER, "clock.cjs"))}`,
      REMUDA_AUTHORS: variant.includes("authors") ? "1" : "",
      REMUDA_DATABASE: variant.includes("PostgreSQL") ? (await Postgres.start(programs)).url : "",
    };
    const { code, stdout, stderr } = await programs.run(command, env);
    expect(code, stdout + stderr).toBe(0);
  });
}
