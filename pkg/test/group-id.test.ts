import { expect, test } from "vitest";
import { requireGroupId } from "../src/streaming/group-id.js";

const ID = "ab".repeat(16);
const check = (data: string) => () =>
  requireGroupId(
    { group: `00${ID}`, epoch: 0n, state: null, content: new Uint8Array() },
    { data: Buffer.from(data, "hex") },
  );

test("`prepare` must put the group's id at the start of its data, or in an MLS header", () => {
  expect(check(`${ID}0102`)).not.toThrow();
  expect(check(`0001000210${ID}0102`)).not.toThrow();
  expect(check("cd".repeat(40))).toThrow("without the group's id");
});
