import { expect, test, vi } from "vitest";
import { Alarm } from "../src/common/scheduling.js";

test("Node does not warn about many alarms with one signal", () => {
  const warn = vi.spyOn(process, "emitWarning");
  const { signal } = new AbortController();
  for (let count = 0; count < 20; count++) new Alarm(signal, () => undefined);
  expect(warn).not.toHaveBeenCalled();
  warn.mockRestore();
});
