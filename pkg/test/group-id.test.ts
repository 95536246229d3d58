import { expect, onTestFinished, test, vi } from "vitest";
import { warnWithoutGroupId } from "../src/streaming/group-id.js";

const ID = "ab".repeat(16);

test.each([
  ["at its start", `${ID}0102`, 0],
  ["in an MLS header", `0001000210${ID}0102`, 0],
  ["nowhere", "cd".repeat(40), 1],
])("data that has the group's id %s is published as it is", (_, hex, warnings) => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const prepare = warnWithoutGroupId(({ content }) => ({ data: content }));
  const content = Buffer.from(hex, "hex");
  for (const epoch of [0n, 1n]) expect(prepare({ group: `00${ID}`, epoch, state: null, content }).data).toBe(content);
  expect(warn).toHaveBeenCalledTimes(warnings);
});
