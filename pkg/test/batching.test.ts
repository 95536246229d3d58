import { expect, onTestFinished, test, vi } from "vitest";
import { batchCalls, batchTurns, ReadBursts } from "../src/runtime/batching.js";

test("a burst of calls has reads or one method, and no call overtakes it", async () => {
  const posted: number[][] = [];
  const post = batchCalls((calls) => posted.push([calls].flat().map(({ id }) => id)));
  for (const [id, name] of "append append append read subscribe close read send send".split(" ").entries())
    post({ type: "call", id, name, args: [] });
  await Promise.resolve();
  expect(posted).toEqual([[0], [1, 2], [3, 4], [5], [6], [7], [8]]);
});

test.each([
  ["has only its last counts", "append counts append counts reply reply", "0,2,3,4,5"],
  ["lets a reply take effect before the next event", "reply reply append counts", "0,1 2,3"],
  ["keeps each change of state", "counts status status append", "0 1 2 3"],
  ["keeps two batches apart", "signed batch followed signed batch counts", "0,1,2 3,4,5"],
])("a turn %s", async (_, topics, expected) => {
  const posted: unknown[] = [];
  const post = batchTurns((messages) => posted.push([messages].flat().map((it) => (it as { id: number }).id)));
  for (const [id, topic] of topics.split(" ").entries())
    if (topic === "reply") post({ type: "result", id, value: null }, "append");
    else post({ type: "event", id } as never, topic);
  await Promise.resolve();
  expect(posted.join(" ")).toBe(expected);
});

test("the replies to a burst of reads are posted together, although they come one microtask after another", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const posted: number[] = [];
  const bursts = new ReadBursts();
  const post = batchTurns((messages) => posted.push([messages].flat().length), bursts.afterTurn);
  const answer = async (count: number) => {
    const calls = Array.from({ length: count }, (_, id) => ({ type: "call" as const, id, name: "read", args: [] }));
    bursts.add(calls);
    for (const call of calls) {
      bursts.answered(call);
      post({ type: "result", id: call.id, value: null }, "read");
      await Promise.resolve();
    }
  };
  await answer(1);
  expect(posted).toEqual([1]);
  await answer(200);
  vi.runAllTimers();
  expect(posted).toEqual([1, 200]);
});
