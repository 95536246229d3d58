import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("requiring the package chooses no copy of Yjs", { timeout: 120_000 }, () => {
  const program = `
    for (const entry of ["admin", "yjs", "yjs/keeper"]) require("remuda/" + entry);
    console.log("__ $YJS$ __" in globalThis);`;
  const output = execFileSync(process.execPath, ["--input-type=commonjs", "--eval", program], { encoding: "utf8" });
  expect(output.trim()).toBe("false");
});
