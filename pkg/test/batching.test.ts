import { expect, test } from "vitest";
import { batching } from "../src/runtime/batching.js";
import { settle } from "./stepped-clock.js";

test("a batch has one type and topic, and no message overtakes it", async () => {
  const posted: unknown[] = [];
  const post = batching<{ type: string; id: number }>((data) => posted.push([data].flat().map(({ id }) => id)));
  const messages = [
    ...Array(3).fill(["result", "append"]),
    ...Array(3).fill(["event", "append"]),
    ...Array(2).fill(["event", "status"]),
  ];
  for (const [id, [type, topic]] of messages.entries()) post({ type, id }, topic);
  await settle();
  expect(posted).toEqual([[0], [1, 2], [3], [4, 5], [6], [7]]);
});
