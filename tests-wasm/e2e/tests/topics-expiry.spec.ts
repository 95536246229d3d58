/** Disappearing messages (STR-103), and the end of a history (STR-099). */
import { group, openTopics, type TopicsWindow } from "../support/backend.js";
import { expect, test } from "../support/topic-test.js";

declare const window: Window & TopicsWindow;

/** Each reader takes message 1 before message 2 expires. Resolves to the messages that each got. */
async function readAcrossDeadline(topic: string): Promise<(number | undefined)[][]> {
  const { topics } = window;
  const message = (number: number) => ({ id: `${number}`.repeat(64), group: topic, content: Uint8Array.of(number) });
  const disappearsAtMs = Date.now() + 2_000;
  await topics.importMessages([message(1), { ...message(2), disappearsAtMs }, message(3)]);
  const history = await topics.history();
  await topics.importMessages([message(4)]);
  const readers = [topics.messages(), topics.replay(), history.messages];
  return Promise.all(
    readers.map(async (reader) => {
      const next = async () => (await reader.next()).value?.content[0];
      const first = await next();
      while (Date.now() < disappearsAtMs) await new Promise((resolve) => setTimeout(resolve, 50));
      return [first, await next(), await next()];
    }),
  );
}

test("no reader gets a message after its deadline, and it is deleted", async ({ page, site, startBackend }) => {
  await openTopics(page, site, (await startBackend("our backend")).endpoint, [1]);
  const [consumed, replayed, history] = await page.evaluate(readAcrossDeadline, group(1));
  expect.soft({ consumed, replayed, history }).toEqual({
    consumed: [1, 3, 4],
    replayed: [1, 3, 4],
    history: [1, 3, undefined],
  });
  await expect.poll(() => page.evaluate(() => window.topics.usage())).toMatchObject({ items: 3 });
});
