import { describe, expect, test } from "vitest";
import type { WorkerLike } from "../src/runtime/supervisor.js";
import { Remuda } from "../src/cbqs/remuda.js";
import type { FailureEvent, OutboxEntry } from "../src/cbqs/types.js";
import type { VoidHandler } from "../src/cbqs/void.js";
import { DURABLE, LANE, CONNECT, noWasm, Origin, PROVISIONAL, Tab, settle } from "./fakes.js";

async function open(onVoid: VoidHandler | null): Promise<{ remuda: Remuda; tab: Tab; origin: Origin; lose(...entries: bigint[]): void }> {
  const origin = new Origin();
  const tab = new Tab(origin);
  const worker: WorkerLike = {
    onmessage: null,
    onerror: null,
    postMessage: (message) => tab.host.receive(structuredClone(message)),
    terminate: () => tab.kill(),
  };
  tab.onPost = (data) => queueMicrotask(() => worker.onmessage?.({ data }));
  const remuda = new Remuda(() => worker, { ...CONNECT, onVoid }, noWasm);
  await remuda.open();
  const lose = (...entries: bigint[]) => {
    for (const entry of entries) tab.client.emit(origin.advance(entry, { state: "void", record: PROVISIONAL.record }));
    tab.client.emit({ type: "void", appends: structuredClone(origin.outbox.filter(({ state }) => state === "void")) });
  };
  return { remuda, tab, origin, lose };
}

const append = (remuda: Remuda, text: string) => remuda.append({ lane: LANE, payload: new TextEncoder().encode(text) });
const texts = (appends: readonly OutboxEntry[]) => appends.map(({ payload }) => new TextDecoder().decode(payload!));

describe("appends that are void", () => {
  test("are given with their bytes, and go again or are forgotten as the application says", async () => {
    const asked: string[][] = [];
    const { remuda, tab, origin, lose } = await open((appends) => {
      asked.push(texts(appends));
      return appends.slice(0, 1);
    });
    expect(tab.client.options.returnsVoid).toBe(true);
    const [first, second] = [await append(remuda, "first"), await append(remuda, "second")];
    lose(first.entry, second.entry);
    await settle();
    expect(asked).toEqual([["first", "second"]]);
    expect(first.state).toBe("queued");
    await expect(second.durable).rejects.toMatchObject({ code: "client/outcome-forgotten" });
    expect(origin.outbox.map(({ entry }) => entry)).toEqual([first.entry]);
    // Lost once more, it is asked about once more.
    lose(first.entry);
    await settle();
    expect(asked[1]).toEqual(["first"]);
    tab.client.emit(origin.advance(first.entry, DURABLE));
    expect(await first.durable).toEqual(DURABLE.record);
  });

  test("are asked about one question at a time, and each once", async () => {
    const questions: ((again: readonly OutboxEntry[]) => void)[] = [];
    const asked: string[][] = [];
    const { remuda, lose } = await open((appends) => {
      asked.push(texts(appends));
      return new Promise((resolve) => questions.push(resolve));
    });
    const [first, second] = [await append(remuda, "first"), await append(remuda, "second")];
    lose(first.entry);
    await settle();
    lose(second.entry);
    await settle();
    expect(asked).toEqual([["first"]]);
    questions[0]!([]);
    await settle();
    expect(asked).toEqual([["first"], ["second"]]);
  });

  test("stay where they are when the application fails", async () => {
    const failures: FailureEvent[] = [];
    const { remuda, origin, lose } = await open(() => {
      throw new Error("not now");
    });
    remuda.addEventListener("failure", ({ detail }) => failures.push(detail));
    const { entry } = await append(remuda, "kept");
    lose(entry);
    await settle();
    expect(failures).toHaveLength(1);
    expect(origin.outbox.map(({ state }) => state)).toEqual(["void"]);
  });

  test("are the client's own business without a handler", async () => {
    const { tab } = await open(null);
    expect(tab.client.options.returnsVoid).toBe(false);
  });
});
