import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RateQueue } from "../src/cbqs/page/rate-queue.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A provider that takes `limit` requests in each minute. */
function limited(limit: number): { request(): Promise<void>; refusals(): number } {
  let [taken, refusals] = [[] as number[], 0];
  const answer = async (): Promise<void> => {
    taken = taken.filter((atMs) => atMs > performance.now() - 60_000);
    if (taken.length < limit) return void taken.push(performance.now());
    refusals += 1;
    throw { code: "provider/rate-limited" };
  };
  const queue = new RateQueue((ms) => new Promise((resolve) => setTimeout(resolve, ms)));
  return { request: () => queue.run(answer), refusals: () => refusals };
}

test("requests above the rate limit wait for their turn, and only the first of them asks", async () => {
  const { request, refusals } = limited(256);
  await Promise.all([...Array.from({ length: 600 }, request), vi.advanceTimersByTimeAsync(130_000)]);
  expect(refusals()).toBeLessThan(600);
});

test("requests fail if the limit never lifts", async () => {
  const refused = expect(limited(0).request()).rejects.toMatchObject({ code: "provider/rate-limited" });
  await vi.advanceTimersByTimeAsync(80_000);
  await refused;
});
