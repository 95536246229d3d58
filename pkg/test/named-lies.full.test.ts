/** A lie that a test names is told, or the test fails. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../dist/node.js";
import type { Lie } from "../dist/testing/node.js";
import { LIES, startProvider } from "../dist/testing/node.js";

const ALL = Object.keys(LIES) as Lie[];

/** The code with which a default reader of three messages ends, or how the kit objects. */
async function outcome(kind: "fast" | "standard", lie: Lie): Promise<string> {
  const provider = await startProvider({ class: kind, batchMs: 5 });
  await provider.lie(lie);
  for (const text of ["1", "2", "3"]) await provider.write("chat", text);
  const remuda = await connect(provider.url);
  const read = async () => {
    for await (const { data } of await remuda.messages("chat")) if (data === 3) return "unnoticed";
  };
  const code = await read().catch((error) => error.code);
  await remuda.close();
  return provider.close().then(
    () => code,
    (error: Error) => (code === "unnoticed" ? error.message : code),
  );
}

test.each(["fast", "standard"] as const)("no lie passes a reader of a %s stream in silence", async (kind) => {
  for (const lie of ALL) expect.soft(await outcome(kind, lie), lie).toMatch(/^(verify|protocol|evidence)\/|never told/);
});

test("an unknown lie is refused at the start", async () => {
  await expect(startProvider({ lie: "fib" as Lie })).rejects.toMatchObject({ code: "client/invalid-argument" });
});

test("a test passes if one of its lies was told, or if it has ended them", async () => {
  const provider = await startProvider({ lie: ["forge-lane-id", "forge-lease", "withhold-batch"], lieAfter: 0 });
  const remuda = await connect(provider.url);
  await expect(remuda.createLane()).rejects.toThrow();
  await remuda.close();
  await expect(provider.close()).resolves.toBeUndefined();
  const honest = await startProvider({ lie: "wrong-key" });
  await honest.lie([]);
  await expect(honest.close()).resolves.toBeUndefined();
});

test("a lie that was told before a crash counts", async () => {
  const provider = await startProvider({ lie: "forge-lane-id", lieAfter: 0 });
  const remuda = await connect(provider.url);
  await expect(remuda.createLane()).rejects.toThrow();
  await remuda.close();
  await provider.restart();
  await expect(provider.close()).resolves.toBeUndefined();
});

test("grants and refusals take the names that a page uses", async () => {
  const provider = await startProvider();
  const remuda = await connect(await provider.member({ lanes: ["cafe\u0301"] }));
  onTestFinished(() => remuda.close({ discard: true }).then(() => provider.close()));
  const put = async (lane: string) => (await remuda.append({ lane, payload: "1" })).durable;
  await provider.write("cafe\u0301", "0");
  await put("café");
  await expect(put("chat")).rejects.toMatchObject({ code: expect.stringMatching(/lane-scope-denied/) });
  await provider.fault({ refuse: "provider/lane-closed" });
  await expect(put("café")).rejects.toMatchObject({ code: "provider/lane-closed" });
});
