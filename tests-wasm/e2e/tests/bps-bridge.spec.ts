import { once } from "node:events";
import { Bytes } from "@ethersphere/bee-js";
import { WebSocketServer } from "ws";
import { expect, test } from "../support/topic-test.js";

const keccak = (...parts: Buffer[]) => Bytes.keccak256(Buffer.concat(parts)).toHex();

test("the revision 10 bridge has one route, challenges both roles and takes AUTH first", async ({ page, site }) => {
  const [topic, challenge, broker] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte));
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  const [paths, kinds] = [[], []];
  server.on("connection", (socket, { url }) => {
    paths.push(url);
    const authTopic = keccak(Buffer.from("bps-service:v1\x02"), topic, challenge);
    socket.send(
      JSON.stringify({ challenge: challenge.toString("hex"), dataTopic: keccak(topic, challenge), authTopic }),
    );
    socket.on("message", (frame: Buffer) => {
      kinds.push(frame[0]);
      const delivery = Buffer.concat([
        frame.subarray(0, 1),
        Buffer.from(url.slice(-40), "hex"),
        challenge,
        frame.subarray(1),
      ]);
      for (const client of server.clients) client.send(delivery);
    });
  });
  try {
    await page.goto(site);
    const options = {
      endpoint: `ws://127.0.0.1:${server.address().port}`,
      allowLoopback: true,
      topic: topic.toString("hex"),
      broker: broker.toString("hex"),
      bridgeRevision: 10,
    };
    const { owner, payloads, refused } = await page.evaluate(async (options) => {
      const bps = await import(`${location.origin}/pkg/dist/bps.js`);
      const key = new Uint8Array(32).fill(9);
      const owner = await bps.ownerOf(key);
      const subscriber = await bps.openSubscriber({ ...options, owner, identity: "04".repeat(20) });
      while (subscriber.status.state !== "open")
        await new Promise((resolve) => subscriber.addEventListener("status", resolve, { once: true }));
      const publisher = await bps.openPublisher({ ...options, key });
      const [updates, payloads] = [subscriber.updates(), []];
      for (const byte of [7, 8]) {
        await publisher.publish(Uint8Array.of(byte));
        payloads.push(...(await updates.next()).value.payload);
      }
      return {
        owner,
        payloads,
        refused: await bps.openSubscriber({ ...options, owner, bridgeRevision: 9 }).catch(({ code }) => code),
      };
    }, options);
    expect({ payloads, kinds, refused }).toEqual({ payloads: [7, 8], kinds: [2, 1, 1], refused: "misuse/argument" });
    expect(paths).toEqual(
      ["04".repeat(20), owner].map(
        (as) => `/bps/feeds/subscribe/${owner}/${options.topic}?broker=${options.broker}&owner=${as}`,
      ),
    );
  } finally {
    server.close();
  }
});
