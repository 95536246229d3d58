import { expect, test } from "vitest";
import { Remuda } from "../src/cbqs/remuda.js";
import type { AppendRecord } from "../src/cbqs/types.js";
import { batching } from "../src/runtime/batching.js";
import type { FromWorker, ToWorker } from "../src/runtime/service.js";
import type { WorkerLike } from "../src/runtime/supervisor.js";
import { CONNECT, LANE, noWasm, Origin, settle, Tab } from "./fakes.js";

/** An open client, and the sizes of the messages in each direction since then. */
async function connect(): Promise<{ remuda: Remuda; origin: Origin; calls: number[]; replies: number[] }> {
  const origin = new Origin();
  const [calls, replies]: number[][] = [[], []];
  const spawn = (): WorkerLike => {
    const tab = new Tab(origin);
    const worker: WorkerLike = {
      onmessage: null,
      onerror: null,
      postMessage: (message: ToWorker) => {
        const clone = structuredClone(message);
        calls.push([clone].flat().length);
        setImmediate(() => tab.host.receive(clone));
      },
      terminate: () => tab.kill(),
    };
    tab.onPost = (data: FromWorker) => {
      replies.push([data].flat().length);
      setImmediate(() => worker.onmessage?.({ data }));
    };
    return worker;
  };
  const remuda = new Remuda(spawn, CONNECT, noWasm);
  await remuda.open();
  await settle();
  calls.length = replies.length = 0;
  return { remuda, origin, calls, replies };
}

test("a burst of appends takes two messages each way, and may reuse its buffer", async () => {
  const { remuda, origin, calls, replies } = await connect();
  const payload = new Uint8Array(1);
  const appends = Array.from({ length: 50 }, (_, index) => remuda.append({ lane: LANE, payload: payload.fill(index) }));
  expect(calls, "the first is posted at once").toEqual([1]);
  const tickets = await Promise.all(appends);
  expect(tickets.map(({ entry }) => Number(entry) - 1)).toEqual([...appends.keys()]);
  expect(origin.outbox.map((entry) => entry.payload[0])).toEqual([...appends.keys()]);
  expect(calls).toEqual([1, 49]);
  expect(replies.filter((size) => size > 1)).toEqual([48]);
  await remuda.close();
});

test("a record that cannot be cloned fails alone", async () => {
  const { remuda, origin } = await connect();
  const records = ["a", "b", "c", "d"].map((payload) => ({ lane: LANE, payload }));
  Object.assign(records[2], { callback: () => undefined });
  const results = await Promise.allSettled(records.map((record) => remuda.append(record as unknown as AppendRecord)));
  expect(results.map((it) => it.status === "rejected" && it.reason.code)).toEqual([
    false,
    false,
    "client/invalid-argument",
    false,
  ]);
  expect(origin.outbox.map(({ payload }) => String.fromCharCode(...payload))).toEqual(["a", "b", "d"]);
  await remuda.close();
});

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
