import { expect, onTestFinished, test, vi } from "vitest";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

const READERS = 40;

test("concurrent readers add a few listeners each, and Node does not warn of a leak", async () => {
  const server = await startProvider();
  onTestFinished(() => server.close());
  const remuda = await connect(server.url);
  onTestFinished(() => remuda.close());
  const warn = vi.spyOn(process, "emitWarning");
  const listen = vi.spyOn(remuda, "addEventListener");

  const read = async (at) => {
    const log = await remuda.messages(`log/${at}`, { through: "now" });
    expect((await log[Symbol.asyncIterator]().next()).done).toBe(true);
  };
  await Promise.all(Array.from({ length: READERS }, (_, at) => read(at)));

  expect.soft(warn.mock.calls.length).toBe(0);
  expect(listen.mock.calls.length).toBeLessThan(5 * READERS);
});
