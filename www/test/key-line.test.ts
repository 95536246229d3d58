import { expect, test } from "vitest";
import { parseKeyLine } from "../audit/key-line.js";

test.each([
  "  --stream aa --provider-key bb --authority cc\n",
  "Saved “a.export”. Ask without --from.\r\nGive the auditor these keys:\r\n  --stream aa --provider-key\r\nbb --authority cc",
  "remuda audit a.export --authority='cc' --provider-key=\"bb\" --stream aa --stream aa",
])("%j gives its keys, and clears the others", (text) => {
  expect(parseKeyLine(text)).toEqual({
    "trust-stream": "aa",
    "trust-key": "bb",
    "trust-authority": "cc",
    "trust-erasure": "",
    "trust-chain": "",
  });
});

test.each([
  ["bb", "no --provider-key"],
  ["--stream aa", "no --provider-key"],
  ["--provider-key bb --authority", "--authority has no value"],
  ["--stream --provider-key bb", "--stream has no value"],
  ["--provider-key bb\n--provider-key dd", "two values"],
])("%j is refused", (text, cause) => {
  expect(() => parseKeyLine(text)).toThrow(cause);
});
