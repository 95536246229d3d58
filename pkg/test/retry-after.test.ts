import { expect, test } from "vitest";
import { requestedPauseMs } from "../src/common/retry-after.js";

test.each([
  ["120", 120_000],
  ["Sun, 06 Nov 1994 08:49:37 GMT", 37_000],
  ["Sunday, 06-Nov-94 08:49:37 GMT", 37_000],
  ["Sun Nov  6 08:49:37 1994", 37_000],
  ["Sun, 06 Nov 1994 08:00:00 GMT", 0],
  ["999999", 3_600_000],
  ["-5", 0],
  ["soon", 0],
  ["", 0],
])("Retry-After: %s asks for %i ms", (value, pauseMs) => {
  const headers = new Headers({ "retry-after": value, date: "Sun, 06 Nov 1994 08:49:00 GMT" });
  expect(requestedPauseMs(headers)).toBe(pauseMs);
});
