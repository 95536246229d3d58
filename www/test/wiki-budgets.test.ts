/** The wiki's warning before a budget is full. */
import { expect, test, vi } from "vitest";
import { Budgets } from "../server/budgets.mjs";
import { HOME } from "../server/spaces.mjs";

const EMPTY = {
  recordBytes: 0,
  snapshotBytes: 0,
  archiveBytes: 0,
  fileBytes: 0,
  limitBytes: 1_000,
  otherLimitBytes: 1_000,
};

test.each(["recordBytes", "snapshotBytes", "archiveBytes", "fileBytes"])(
  "%s warns from 80%, and logs once",
  async (field) => {
    const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
    const usage = { [HOME]: EMPTY, board: { ...EMPTY, [field]: 799 } };
    const streams = { ofSpace: async (id) => ({ streamId: id, usage: async () => usage[id] }) };
    const budgets = new Budgets({ roster: { spaces: [{ id: "board" }] } } as never, streams as never);
    const seen = [];
    for (const bytes of [799, 800, 1_200, 100]) {
      usage.board[field] = bytes;
      await budgets.measure();
      seen.push(budgets.fullest([HOME, "board"]));
      expect(budgets.fullest([HOME])).toBeUndefined();
    }
    expect(seen).toEqual([undefined, 80, 100, undefined]);
    expect(warn.mock.calls).toEqual([["The stream board has used 80% of a budget. Raise --budget-gib."]]);
    warn.mockRestore();
  },
);
