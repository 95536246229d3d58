import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { KeyWait } from "../src/cbqs/worker/key-wait.js";

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

function outbox() {
  const wait = new KeyWait();
  const box = {
    code: "encryption/no-key",
    stored: [],
    attempts: 0,
    wait,
    append: (text) =>
      wait
        .run(async () => {
          box.attempts += 1;
          if (box.code) throw { code: box.code, remedy: "surface", meaning: "" };
          return box.stored.push(text);
        })
        .catch(({ code }) => code),
  };
  return box;
}

test("appends that wait for the key keep their place before later ones", async () => {
  const box = outbox();
  ["a", "b"].map(box.append);
  await vi.advanceTimersByTimeAsync(1_010);
  box.append("c");
  box.code = null;
  box.append("d");
  await vi.runAllTimersAsync();
  expect(box.stored).toEqual(["a", "b", "c", "d"]);
});

test("a member without the key waits once, and again after the next rotation", async () => {
  const box = outbox();
  const refused = Promise.all(["a", "b"].map(box.append));
  await vi.advanceTimersByTimeAsync(5_000);
  expect([...(await refused), await box.append("c")]).toEqual(Array(3).fill("encryption/no-key"));
  box.code = null;
  await box.append("d");
  box.code = "encryption/no-key";
  box.append("e");
  box.code = null;
  await vi.runAllTimersAsync();
  expect(box.stored).toEqual(["d", "e"]);
});

test("another failure is thrown at once", async () => {
  const box = outbox();
  box.code = "store/quota";
  expect(await box.append("a")).toBe("store/quota");
});

test("an append tries again when a key arrives, and not before", async () => {
  const box = outbox();
  const appended = box.append("a");
  await vi.advanceTimersByTimeAsync(4_000);
  box.code = null;
  box.wait.changed();
  expect([await appended, box.attempts]).toEqual([1, 3]);
});
