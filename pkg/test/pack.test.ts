import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Packer, unpack } from "../src/pack.js";

const texts = (payload) => unpack(payload).map((part) => new TextDecoder().decode(part));

/** A client whose provider takes a record when the test says so. */
function client() {
  const records = [];
  const remuda = {
    refusal: null,
    beforeClose: new Set(),
    checkLane: (lane) => lane,
    async append({ payload }) {
      if (remuda.refusal) throw remuda.refusal;
      const record = { payload };
      records.push(record);
      return { taken: new Promise((take, fail) => Object.assign(record, { take, fail })) };
    },
  };
  return { remuda, records, packed: () => records.map(({ payload }) => texts(payload)) };
}

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

test("payloads share a record while the previous one is on its way, for a limited time", async () => {
  const { remuda, records, packed } = client();
  const packer = new Packer(remuda, { lane: "log" });
  const [first, second] = await Promise.all([packer.append("a"), packer.append("")]);
  expect(first).toBe(second);
  const buffer = Buffer.from("b");
  const waiting = [packer.append(buffer)];
  buffer.fill(0);
  await vi.advanceTimersByTimeAsync(100);
  waiting.push(packer.append("c"));
  expect(packed()).toEqual([["a", ""]]);
  records[0].take();
  await Promise.all(waiting);
  const offline = packer.append("d");
  await vi.advanceTimersByTimeAsync(250);
  await offline;
  expect(packed()).toEqual([["a", ""], ["b", "c"], ["d"]]);
  expect(vi.getTimerCount()).toBe(0);
});

test("a record stays within its limit, and a larger payload goes alone", async () => {
  const { remuda, packed } = client();
  const packer = new Packer(remuda, { lane: "log", maxBytes: 3 + 2 * (4 + 2) });
  const stored = ["aa", "bb", "cc", "x".repeat(20), "dd"].map((text) => packer.append(text));
  await vi.advanceTimersByTimeAsync(250);
  await Promise.all(stored);
  expect(packed()).toEqual([["aa", "bb"], ["cc"], ["x".repeat(20)], ["dd"]]);
});

test("a refused record rejects its payloads, and later ones continue", async () => {
  const { remuda, records, packed } = client();
  const packer = new Packer(remuda, { lane: "log" });
  remuda.refusal = new Error("full");
  const outcomes = await Promise.allSettled([packer.append("a"), packer.append("b")]);
  expect(outcomes.map(({ reason }) => reason)).toEqual([remuda.refusal, remuda.refusal]);
  remuda.refusal = null;
  await packer.append("c");
  records[0].fail(new Error("denied"));
  await expect(packer.append("never", { signal: AbortSignal.abort("stop") })).rejects.toBe("stop");
  await packer.append("d");
  expect(packed()).toEqual([["c"], ["d"]]);
});

test("other payloads pass unchanged, and bad input is refused", async () => {
  expect(texts(new TextEncoder().encode("plain"))).toEqual(["plain"]);
  for (const rest of [[0], [0, 0, 0, 2, 1], [255, 255, 255, 255]])
    expect(() => unpack(Uint8Array.of(0xa7, 0x50, 1, ...rest))).toThrow("cut short");
  expect(() => unpack(null)).toThrow("`payload` must be");
  expect(() => new Packer(client().remuda, { lane: "log", maxBytes: Number.NaN })).toThrow("`maxBytes` must be");
  expect(() => new Packer(Promise.resolve(), { lane: "log" })).toThrow("`remuda` must be");
  await expect(new Packer(client().remuda, { lane: "log" }).append(7)).rejects.toThrow("`payload` must be");
});
