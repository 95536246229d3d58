/** The wiki's options for its retention and its disk budget. */
import { expect, test } from "vitest";
import { storageSettings } from "../server/storage.mjs";

test.each([
  [{}, {}],
  [{ "retention-days": "400" }, { retentionMs: 34_560_000_000 }],
  [{ "retention-days": "forever" }, { retentionMs: Number.MAX_SAFE_INTEGER }],
  [{ "budget-gib": "0.5" }, { retainedBytesLimit: 2 ** 29 }],
])("%j sets %j", (flags, settings) => {
  expect(storageSettings(flags)).toEqual(settings);
});

test.each(["", "0", "-1", "a year", "1e30"])("%j is refused", (value) => {
  for (const flag of ["retention-days", "budget-gib"])
    expect(() => storageSettings({ [flag]: value })).toThrow(`--${flag} must be`);
});
