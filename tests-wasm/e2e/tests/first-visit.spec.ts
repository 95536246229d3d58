/** WebSocket compression, and large values in a profile on the disk. */
import { randomBytes } from "node:crypto";
import { chromium } from "@playwright/test";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import { expect, test } from "../support/programs.js";
import { startVisitors } from "../support/visitors.js";

test("frames are compressed, large ones pass, and a large document reopens from the disk", async ({
  programs,
  browserName,
}) => {
  test.skip(browserName !== "chromium", "Chromium stores large values in files, but only for a profile on the disk");
  const context = await programs.own(chromium.launchPersistentContext(`${programs.folder}/profile`, LAUNCH_OPTIONS));
  const { visit } = await startVisitors(programs, context);
  const [writer, reader] = [await visit({ page: "team.html" }), await visit({ page: "team.html" })];
  await Promise.all([writer.sync(), reader.sync()]);
  const long = randomBytes(100_000).toString("hex");
  await writer.type(long);
  await reader.sees(long);
  const costs = [];
  for (let count = 1; count <= 9; count++) {
    const before = reader.line.bytesDown;
    await writer.type("x");
    await reader.run(
      (length) => team.until(() => team.provider.durableDoc.getText().length === length),
      long.length + count,
    );
    costs.push(reader.line.bytesDown - before);
  }
  // Two deliveries and a checkpoint have about 1,300 bytes.
  expect(costs.sort((one, other) => one - other)[4]).toBeLessThan(640);
  await writer.offline();
  expect(await writer.reload()).toBe(`${long}xxxxxxxxx`);
});
