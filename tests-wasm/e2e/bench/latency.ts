/** Chain reads and appends over a slow round trip, beside the release. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { Line } from "../support/line.js";
import { connectPage, inBrowser, LANE, print, takePosition, test, timeCatchUp } from "../support/measuring.js";
import { RELEASE, releaseCheckout } from "../support/release.js";
import { ROOT } from "../support/root.js";

const BLOCKS = 3_600;

/** A chain node over HTTP/2 that answers as `to` does, after `latencyMs`. */
async function slowNode(to: string, latencyMs: number): Promise<{ url: string; close(): void }> {
  const request = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=localhost".split(" ");
  const pem = execFileSync("openssl", request, { stdio: "pipe" });
  const server = createSecureServer({ key: pem, cert: pem }, async ({ url }, response) => {
    const [answer] = await Promise.all([fetch(to + url), sleep(latencyMs)]);
    response.writeHead(answer.status, {
      "access-control-allow-origin": "*",
      "content-type": answer.headers.get("content-type") ?? "text/plain",
    });
    response.end(Buffer.from(await answer.arrayBuffer()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `https://127.0.0.1:${server.address().port}`, close: () => server.close() };
}

test("blocks at 100 ms", async ({ provide }) => {
  const measure = (name: string, checkout: string): Promise<number> =>
    inBrowser(async (page) => {
      const provider = await provide({ writer: 0, control: true, more: ["--block-ms", "0", "--batch-records", "1"] });
      await takePosition(page, provider);
      for (let block = 0; block < BLOCKS; block++) {
        await provider.control("chain", { operation: "advance" });
        await provider.control("write", { lane: LANE, text: "record" });
      }
      const [node, line] = [await slowNode(provider.url, 100), await Line.open(provider.url)];
      line.latencyMs = 100;
      await connectPage(page, provider, { node: node.url, socket: line.url });
      const seconds = await timeCatchUp(page, BLOCKS, "record".length);
      print(`catch-up over 3,600 blocks at 100 ms, ${name}`, seconds, "s");
      node.close();
      line.close();
      return seconds;
    }, checkout);
  const [current, released] = [await measure("Remuda", ROOT), await measure(RELEASE, releaseCheckout())];
  print(`catch-up over 3,600 blocks at 100 ms, over ${RELEASE}`, released / current, "x");
});

/** Appends `count` records at once. Returns the rate until all are durable at the provider. */
async function appendAll([lane, count, ordered]: [string, number, boolean]): Promise<number> {
  const items = client.subscribe({ lanes: [lane], verification: "scoped-proofs" })[Symbol.asyncIterator]();
  void items.next();
  while (client.status.subscriptions[0]?.state !== "live") await new Promise((resolve) => setTimeout(resolve, 10));
  const startMs = performance.now();
  const append = async () => (await client.append({ lane, payload: new Uint8Array(200), ordered })).durable;
  const results = await Promise.all(Array.from({ length: count }, append));
  if (!results.every(({ durable }) => durable)) throw new Error("an append is not durable");
  return (1e3 * count) / (performance.now() - startMs);
}

test("appends at 50 ms", async ({ provide }) => {
  const provider = await provide({ writer: 0 });
  const line = await Line.open(provider.url);
  line.latencyMs = 50;
  const measure = async (name: string, checkout: string, count: number, ordered: boolean): Promise<number> => {
    const rate = await inBrowser(async (page) => {
      await connectPage(page, provider, { node: line.url, socket: line.url });
      return page.evaluate(appendAll, [LANE, count, ordered]);
    }, checkout);
    print(`appends to one lane at 50 ms, ${name}`, rate, "/s");
    return rate;
  };
  const released = await measure(RELEASE, releaseCheckout(), 100, true);
  await measure("ordered", ROOT, 1_000, true);
  print(
    `appends to one lane at 50 ms, unordered over ${RELEASE}`,
    (await measure("unordered", ROOT, 1_000, false)) / released,
    "x",
  );
  line.close();
});
