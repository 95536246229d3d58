/** Test environments such as jsdom mix the globals of two realms. */
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { plain, toBytes } from "../src/common/arguments.js";
import { allowProxy } from "../src/common/proxy.js";

test("an object may descend from another realm's class", () => {
  class Counter extends runInNewContext("(class { base() { return 1; } })") {}
  const counter = new Counter();
  allowProxy(counter);
  expect(new Proxy(counter, {}).base()).toBe(1);
});

test("another realm's buffer is bytes", () => {
  const buffer = runInNewContext("Uint8Array.of(1, 2).buffer");
  expect(toBytes(buffer, "payload")).toEqual(Uint8Array.of(1, 2));
  expect(plain({ buffer })).toEqual({ buffer: Uint8Array.of(1, 2) });
});
