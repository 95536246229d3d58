/** `return()` ends a `next` that waits for a worker which never answers. */
import { expect, test } from "vitest";
import { GroupIterator } from "../src/cbqs/page/group.js";
import { LiveIterator } from "../src/cbqs/page/live.js";
import type { TailIterator } from "../src/cbqs/page/tail.js";
import { ItemIterator } from "../src/runtime/items.js";
import { PushIterator } from "../src/runtime/pushed.js";
import { ReadableGenerator } from "../src/runtime/readable.js";

const never = (): Promise<never> => new Promise(() => undefined);
const ignore = (): void => undefined;
const source = {
  acquire: never,
  release: ignore,
  read: never,
  watch: () => ignore,
  listen: () => ignore,
  failure: () => null,
  isClosed: () => false,
};

async function* pages(): AsyncGenerator<never, void, undefined> {
  yield await never();
}

test.each(
  Object.entries({
    "items that wait for their subscription": () => new ItemIterator(source, 0n),
    "items that wait for a page": () => new ItemIterator({ ...source, acquire: async () => "key" }, 0n),
    "a tail": () => new PushIterator(source),
    "a group": () => new GroupIterator(source, true),
    "live items": () => new LiveIterator(source, never, new PushIterator(source) as TailIterator, 1n, undefined),
    "lanes and the outbox": () => new ReadableGenerator(pages()),
  }),
)("return() ends %s at once", async (_, create) => {
  const iterator = create();
  const waiting = [iterator.next(), iterator.next()];
  await new Promise((resolve) => setTimeout(resolve));
  const results = await Promise.all([iterator.return(), ...waiting, iterator.next()]);
  expect(results.map(({ done }) => done)).toEqual([true, true, true, true]);
});
