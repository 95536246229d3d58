import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Takeover } from "../src/runtime/takeover.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([true, false])("a follower checks an obstacle that ends and returns (it can pass: %s)", async (canPass) => {
  const end = new AbortController();
  const follower = {
    canPass: vi.fn().mockResolvedValueOnce(true).mockResolvedValue(canPass),
    hurryLeader: vi.fn(),
    holdCalls: vi.fn(),
    takeLock: vi.fn(async () => end.abort()),
    report: vi.fn(),
  };
  const takeover = new Takeover(follower, end.signal);
  takeover.heard("leader", { access: null });
  await vi.advanceTimersByTimeAsync(500);
  takeover.heard("leader", {});
  takeover.heard("leader", { access: null });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(follower.takeLock).toHaveBeenCalledTimes(Number(canPass));
  expect(follower.report).not.toHaveBeenCalled();
  end.abort();
});

test("a second check that hangs does not hold the follower's calls", async () => {
  const end = new AbortController();
  const hanging = new Promise(() => {});
  const canPass = vi.fn().mockResolvedValueOnce(true).mockReturnValue(hanging);
  const follower = { canPass, hurryLeader: vi.fn(), holdCalls: vi.fn(), takeLock: vi.fn(), report: vi.fn() };
  const takeover = new Takeover(follower, end.signal);
  for (const obstacles of [{ access: null }, {}, { access: null }]) {
    takeover.heard("leader", obstacles);
    await vi.advanceTimersByTimeAsync(500);
  }
  await vi.advanceTimersByTimeAsync(3_000);
  expect(follower.holdCalls).toHaveBeenLastCalledWith(false);
  end.abort();
});
