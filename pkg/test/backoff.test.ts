import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Backoff, endBackoffs } from "../src/common/backoff.js";
import { Alarm } from "../src/common/scheduling.js";

beforeEach(() => {
  vi.useFakeTimers();
  vi.spyOn(Math, "random").mockReturnValue(0);
});
afterEach(() => vi.useRealTimers().restoreAllMocks());

test("delays double within their limits, and start again on another network", () => {
  const backoff = new Backoff({ firstMs: 100, longestMs: 300, totalMs: 750 });
  expect([backoff.nextMs(), backoff.nextMs(), backoff.nextMs()]).toEqual([100, 200, 300]);
  endBackoffs();
  expect([backoff.nextMs(), backoff.isSpent, backoff.nextMs(), backoff.isSpent]).toEqual([100, false, 50, true]);
});

test("a network change ends back-offs, but no Retry-After and no other timer", async () => {
  const ended: string[] = [];
  const { signal } = new AbortController();
  void new Backoff().wait().then(() => ended.push("wait"));
  void new Backoff().wait({ retryAfterMs: 1_000 }).then(() => ended.push("Retry-After"));
  new Alarm(signal, () => ended.push("retry")).retryWithin(500);
  new Alarm(signal, () => ended.push("timer")).within(500);
  endBackoffs();
  await vi.advanceTimersByTimeAsync(1);
  expect(ended).toEqual(["wait", "retry"]);
  await vi.runAllTimersAsync();
  endBackoffs();
  await vi.runAllTimersAsync();
  expect(ended).toEqual(["wait", "retry", "timer", "Retry-After"]);
});

test("an aborted wait leaves no timer", async () => {
  const end = new AbortController();
  const waiting = new Backoff().wait({ signal: end.signal });
  end.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
  expect(vi.getTimerCount()).toBe(0);
});
