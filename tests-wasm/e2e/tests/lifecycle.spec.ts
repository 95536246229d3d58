/** A seeded year of a team with documents, chats and a work queue. `REMUDA_SEED` sets the first seed, and `REMUDA_SEEDS` their number on each store. */
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { PARTS } from "../lifecycle/inventory.mjs";
import { coveredState, declaredState } from "../lifecycle/stored-state.mjs";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, test } from "../support/programs.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const SEEDS = Number(process.env.REMUDA_SEEDS ?? 0);
const MONTHS = FULL || SEEDS ? 12 : 8;
const FOLDER = join(import.meta.dirname, "../lifecycle");

const seeds = (count: number, variant: string) =>
  Array.from({ length: count }, (_, index) => ({ seed: FIRST_SEED + index, variant }));
const VARIANTS = [...seeds(FULL ? 8 : 0, " with authors"), ...seeds(SEEDS || (FULL ? 8 : 0), " on PostgreSQL")];

test("every kind of stored state is covered in a recovery", () => {
  const rows = coveredState();
  expect([...declaredState()].sort(), "Cover it, and list it in stored-state.tsv.").toEqual(
    rows.map(({ name }) => name).sort(),
  );
  const covers = [...Object.keys(PARTS), "stock", "team"];
  expect(rows.filter(({ cover, reason }) => (cover === "none" ? !reason : !covers.includes(cover)))).toEqual([]);
});

for (const { seed, variant } of [...seeds(SEEDS || (FULL ? 100 : 1), ""), ...VARIANTS]) {
  test(`a year${variant}, seed ${seed}.`, async ({ programs }) => {
    test.skip(process.platform !== "linux", "The full disk needs prlimit, and the memory check needs /proc.");
    test.setTimeout(900_000);
    const command = [process.execPath, join(FOLDER, "year.mjs"), `${seed}`, `${await freePort()}`, `${MONTHS}`];
    const env = {
      NODE_OPTIONS: `--require ${JSON.stringify(join(FOLDER, "clock.cjs"))}`,
      REMUDA_AUTHORS: variant.includes("authors") ? "1" : "",
      REMUDA_DATABASE: variant.includes("PostgreSQL") ? (await Postgres.start(programs)).url : "",
    };
    const { code, stdout, stderr } = await programs.run(command, env);
    expect(code, stdout + stderr).toBe(0);
  });
}
