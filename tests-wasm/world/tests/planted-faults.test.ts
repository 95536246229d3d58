/** `planted` runs only in `--full`, and cannot start if a change has outdated one of its faults. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { FAULTS, plant } from "../planted/faults.js";

test.each([...new Set(Object.values(FAULTS).map(([file]) => file))])("each fault of %s fits one place", (file) => {
  const path = fileURLToPath(new URL(`../../../pkg/dist/${file}`, import.meta.url));
  expect(plant(readFileSync(path, "utf8"), path)).toContain("__switches");
});
