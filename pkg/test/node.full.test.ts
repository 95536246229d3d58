// @vitest-environment happy-dom
/** The built package under Vitest, with DOM globals and no native provider. */
import { once } from "node:events";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { WebSocketServer } from "ws";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

vi.stubEnv("REMUDA_DEV_PROVIDER", "").stubEnv("PATH", "");
const provider = await startProvider({ class: "standard" });
afterAll(() => provider.close());

async function open(...args) {
  const remuda = await connect(...args);
  onTestFinished(() => remuda.close({ discard: true }));
  return remuda;
}
const first = async (remuda) =>
  (
    await remuda
      .subscribe({ lanes: ["chat"] })
      [Symbol.asyncIterator]()
      .next()
  ).value;

test("two clients exchange a verified record over a restart", async () => {
  const [writer, reader] = await Promise.all([open(provider.url), open(provider.options)]);
  expect(await writer.createLane()).toMatchObject({ status: "active" });
  await (await writer.append({ lane: "chat", payload: "hello" })).durable;
  expect(writer.status).toMatchObject({ storage: "memory", transport: "web-socket" });
  await provider.restart();
  const { payload, assurance, lane } = await first(reader);
  expect([new TextDecoder().decode(payload), assurance, lane]).toEqual(["hello", "receipt", await reader.lane("chat")]);
});

test("durable storage without a path is refused instead of faked", async () => {
  await expect(connect(provider.url, { storage: "durable" })).rejects.toThrow(/"memory" in Node/);
});

test("a version 2 grant, node or provider is named", async () => {
  const v2 = Uint8Array.of(2, ...provider.options.grant.subarray(1));
  const named = /^decode\/unknown-version.*CIP-39 version 2/;
  await expect(connect({ ...provider.options, grant: v2 })).rejects.toThrow(named);
  await expect(first(await open({ ...provider.options, node: [], readChain: async () => v2 }))).rejects.toThrow(named);
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 }).on("connection", (socket) =>
    socket.on("message", () => socket.send(v2)),
  );
  onTestFinished(() => server.close());
  await once(server, "listening");
  await expect(
    first(await open({ ...provider.options, endpoint: `ws://127.0.0.1:${server.address().port}` })),
  ).rejects.toThrow(named);
});
