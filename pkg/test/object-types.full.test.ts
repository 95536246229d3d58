/** wasm-bindgen types an object as `any`. These tests type-check the objects that the Rust code really returns. */
import { join } from "node:path";
import ts from "typescript";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

const EVENTS = ["status", "batch", "receipts", "signed", "transition", "append", "delivery-state", "group", "failure"];

function literal(value) {
  if (typeof value === "bigint") return "0n";
  if (value instanceof Uint8Array) return "new Uint8Array()";
  if (Array.isArray(value)) return `[${value.map(literal)}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  return `{${Object.entries(value).map(([name, it]) => `${JSON.stringify(name)}: ${literal(it)}`)}}`;
}

/** A missing field, an extra field and a field of another type are each an error. */
function typeErrors(samples) {
  const lines = new Set(samples.map(([type, value]) => `(${literal(value)}) satisfies ${type};`));
  const source = ['import type * as R from "../dist/index.js";', ...lines];
  const path = join(import.meta.dirname, "samples.ts").replaceAll("\\", "/");
  const options = {
    strict: true,
    skipLibCheck: true,
    types: [],
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
  };
  const host = ts.createCompilerHost(options);
  host.readFile = (name) => (name === path ? source.join("\n") : ts.sys.readFile(name));
  return ts
    .getPreEmitDiagnostics(ts.createProgram([path], options, host))
    .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, "\n"));
}

async function sample(providerOptions) {
  const provider = await startProvider(providerOptions);
  const remuda = await connect(provider.options);
  onTestFinished(() => remuda.close({ discard: true }).then(() => provider.close()));
  const [samples, emitted] = [[], new Set()];
  for (const name of EVENTS)
    remuda.addEventListener(
      name,
      ({ detail }) => emitted.add(name) && samples.push([`R.RemudaEvents["${name}"]["detail"]`, detail]),
    );
  const add = async (type, pending) => samples.push([type, await pending]) && pending;
  const subscription = remuda.subscribe({ lanes: "all" });
  const first = subscription[Symbol.asyncIterator]().next();
  await vi.waitUntil(() => remuda.status.subscriptions[0]?.state === "live", 30_000);
  const { lane } = await add("R.LaneMutation", remuda.createLane());
  await add("R.DurableAppend", (await remuda.append({ lane, payload: "hello" })).durable);
  await add("R.Place", remuda.send({ lane, payload: "hello" }));
  await expect((await remuda.append({ lane: "ab".repeat(32), payload: "lost" })).durable).rejects.toThrow();
  await first;
  const finish = async () => {
    await add("R.Item[]", subscription.read(0, Number.POSITIVE_INFINITY));
    await add("R.Boundary", subscription.boundary());
    await add("R.StorageUsage", remuda.usage());
    for await (const entry of remuda.outbox()) await add("R.OutboxEntry", entry);
    for await (const entry of remuda.lanes()) await add("R.Lane", entry);
    return typeErrors(samples);
  };
  return { provider, remuda, lane, emitted, add, finish };
}

test("the objects of a fast stream have their declared types", async () => {
  const { provider, remuda, lane, emitted, add, finish } = await sample({ class: "fast" });
  const painted = remuda.tail({ lanes: [lane] }).next();
  const write = () => provider.write(lane, "painted").then(() => Promise.race([painted, remuda.wait(100)]));
  await add("R.PaintedRecord", (await vi.waitUntil(write, 30_000)).value);
  await provider.restart();
  await vi.waitUntil(() => emitted.has("transition"), 30_000);
  expect([...emitted]).toEqual(expect.arrayContaining(["status", "batch", "signed", "append", "failure"]));
  expect(await finish()).toEqual([]);
});

test("the objects of a standard stream and its groups have their declared types", async () => {
  const { remuda, lane, emitted, add, finish } = await sample({ class: "standard" });
  const group = { lane, group: "cd".repeat(32) };
  await add("R.GroupMutation", remuda.createGroup(group));
  await remuda.append({ lane, payload: "leased" });
  const { value: delivery } = await remuda.group(group).next();
  await add('R.Delivery["record"]', delivery.record);
  await add('Awaited<ReturnType<R.Delivery["ack"]>>', delivery.ack());
  await vi.waitUntil(() => emitted.has("delivery-state"), 30_000);
  expect([...emitted]).toContain("receipts");
  expect(await finish()).toEqual([]);
});

test("a renamed, missing or retyped field is found", () => {
  const samples = [
    { brokerEpoch: null, sequence: 1n, place: 1n },
    { sequence: 1n },
    { brokerEpoch: null, sequence: 1 },
  ];
  expect(typeErrors(samples.map((it) => ["R.Place", it]))).toHaveLength(3);
});
