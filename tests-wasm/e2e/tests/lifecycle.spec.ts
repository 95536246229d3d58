/** A year of a team on a real disk and on PostgreSQL. The generator of histories varies the logic. `REMUDA_SEED` sets the seed. */
import { join } from "node:path";
import { PARTS } from "../lifecycle/inventory.mjs";
import { coveredState, declaredState } from "../lifecycle/stored-state.mjs";
import { freePort } from "../support/ports.js";
import { Postgres } from "../support/postgres.js";
import { expect, test } from "../support/programs.js";

const SEED = Number(process.env.REMUDA_SEED ?? 1);
const MONTHS = 8;
const FOLDER = join(import.meta.dirname, "../lifecycle");

test("every kind of stored state is covered in a recovery", () => {
  const rows = coveredState();
  expect([...declaredState()].sort(), "Cover it, and list it in stored-state.tsv.").toEqual(
    rows.map(({ name }) => name).sort(),
  );
  const covers = [...Object.keys(PARTS), "stock", "team"];
  expect(rows.filter(({ cover, reason }) => (cover === "none" ? !reason : !covers.includes(cover)))).toEqual([]);
});

for (const [index, variant] of [" with authors", " on PostgreSQL"].entries()) {
  const seed = SEED + index;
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
