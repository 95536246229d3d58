/** Frameworks wrap their state in a `Proxy`. Private fields and native methods refuse such a receiver. */
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { checkpointExchange } from "../dist/monitor-node.js";
import { connect } from "../dist/node.js";
import { presence } from "../dist/presence.js";
import { startProvider } from "../dist/testing/node.js";
import { RemudaProvider } from "../dist/yjs.js";

const wrap = <T extends object>(target: T): T => new Proxy(target, {});

test("public objects work inside a proxy", async () => {
  const server = await startProvider();
  onTestFinished(() => server.close());
  const remuda = wrap(await connect(server.url));
  onTestFinished(() => remuda.close({ discard: true }));
  const statuses = [];
  remuda.addEventListener("status", ({ detail }) => statuses.push(detail.connection));

  const ticket = wrap(await remuda.append({ lane: "chat", payload: "hello" }));
  await ticket.durable;
  expect([ticket.state, remuda.status.connection, statuses.at(-1)]).toEqual(["durable", "open", "open"]);

  const subscription = wrap(remuda.subscribe({ lanes: ["chat"], from: { last: 1 } }));
  for await (const item of wrap(subscription[Symbol.asyncIterator]())) if (item.record === "application") break;
  expect(await subscription.loadEarlier(5)).toBeInstanceOf(Array);
  expect((await wrap(remuda.outbox()).next()).value.state).toBe("durable");

  const provider = wrap(new RemudaProvider(remuda, "page", new Y.Doc()));
  provider.doc.getText().insert(0, "typed");
  await provider.whenDurable();
  expect([provider.stored, provider.error]).toEqual([true, null]);
  provider.destroy();

  const room = wrap(presence(remuda, { lane: "chat" }));
  room.set({ name: "ada" });
  expect([room.state, room.peers]).toEqual([{ name: "ada" }, []]);
  await room.leave();
  expect(await wrap(checkpointExchange(remuda)).latest()).toBeNull();

  // Vue wraps only what has this tag, and would wrap the Yjs document too.
  for (const object of [remuda, ticket, subscription, provider, room])
    expect(String(object)).not.toBe("[object Object]");
});
