/** Watchtower feeds and BPS in Node, with a storage path. */
import { join } from "node:path";
import { openPublisher, openSubscriber, ownerOf } from "remuda/bps";
import { openFeed } from "remuda/watchtower";
import { expect, test } from "../support/programs.js";

test("a feed resumes from its folder, and verifies nothing twice", async ({ provide, programs }) => {
  const { url } = await provide({ writer: 0, more: ["--feed-backlog", "30"] });
  const { streamId: stream } = await (await fetch(`${url}/demo/watchtower`)).json();
  const options = { endpoint: url, allowLoopback: true, stream };
  const storage = { path: join(programs.folder, "feed") };
  for (const more of [{}, { storage }]) {
    await using feed = await openFeed({ ...options, ...more });
    expect((await feed.items({ after: 29 }).next()).value).toMatchObject({ sequence: 30n });
    expect(feed.status.storage).toBe("storage" in more ? "ready" : "memory");
  }
  const body = JSON.stringify({ kind: "note", text: "later" });
  await fetch(`${url}/demo/watchtower/publish`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  await using feed = await openFeed({ ...options, storage });
  expect((await feed.items({ after: 30 }).next()).value).toMatchObject({ sequence: 31n, messageKind: "note" });
  await expect.poll(() => Number(feed.status.verified)).toBe(1);
});

test("a restarted BPS publisher continues its indexes, and a subscriber has its updates", async ({
  provide,
  programs,
}) => {
  const { url } = await provide({ writer: 0 });
  const { broker } = await (await fetch(`${url}/demo/bps`)).json();
  const key = new Uint8Array(32).fill(9);
  const storage = { path: join(programs.folder, "bps") };
  const options = { endpoint: url.replace("http", "ws"), allowLoopback: true, broker, topic: "01".repeat(32), storage };
  for (const index of [0n, 1n]) {
    await using subscriber = await openSubscriber({ ...options, owner: await ownerOf(key) });
    await expect.poll(() => subscriber.status.state).toBe("open");
    await using publisher = await openPublisher({ ...options, key });
    expect(await publisher.publish(Uint8Array.of(7))).toBe(index);
    expect((await subscriber.updates({ after: index }).next()).value).toMatchObject({ index });
    expect(await subscriber.read(0, 1 << 20)).toHaveLength(Number(index) + 1);
  }
});
