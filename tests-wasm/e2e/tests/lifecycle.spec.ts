/** A seeded year of a team with documents, chats and a work queue. `REMUDA_SEED` sets the first seed. */
import { join } from "node:path";
import { FULL } from "../../support/machine.mjs";
import { expect, freePort, test } from "../support/programs.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const FOLDER = join(import.meta.dirname, "../lifecycle");

for (let seed = FIRST_SEED; seed < FIRST_SEED + (FULL ? 100 : 2); seed++) {
  test(`a year, seed ${seed}.`, async ({ programs }) => {
    test.skip(process.platform !== "linux", "The full disk needs prlimit, and the memory check needs /proc.");
    test.setTimeout(900_000);
    const command = [process.execPath, join(FOLDER, "year.mjs"), `${seed}`, `${await freePort()}`];
    const env = { NODE_OPTIONS: `--require ${JSON.stringify(join(FOLDER, "clock.cjs"))}` };
    const { code, stdout, stderr } = await programs.run(command, env);
    expect(code, stdout + stderr).toBe(0);
  });
}
