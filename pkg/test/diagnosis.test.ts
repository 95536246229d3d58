/** Which failure of its client explains why a document waits. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Diagnosis } from "../src/yjs/diagnosis.js";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

/** A following tab keeps its connection when its own worker fails. */
function failWhileOpen() {
  const client = Object.assign(new EventTarget(), { status: { connection: "open" }, session: { nodes: [] } });
  const diagnosis = Diagnosis.of(client as never);
  const fail = (code) => {
    const failure = { code, remedy: "surface", meaning: code };
    client.dispatchEvent(new CustomEvent("failure", { detail: { failure } }));
  };
  fail("client/unexpected");
  const disconnect = () => {
    client.status = { connection: "connecting" };
    client.dispatchEvent(new CustomEvent("status", { detail: client.status }));
  };
  return { diagnosis, disconnect, fail };
}

test("a failure that ends the connection explains the whole outage", async () => {
  const { diagnosis, disconnect } = failWhileOpen();
  disconnect();
  vi.advanceTimersByTime(60_000);
  disconnect();
  expect((await diagnosis.cause())?.code).toBe("client/unexpected");
});

test("a failure that the connection has outlived does not explain a later outage", async () => {
  const { diagnosis, disconnect } = failWhileOpen();
  vi.advanceTimersByTime(60_000);
  disconnect();
  expect(await diagnosis.cause()).toBeNull();
});

test("a failure of the last connection gives way to a failed attempt while the device sleeps", async () => {
  const { diagnosis, disconnect, fail } = failWhileOpen();
  disconnect();
  fail("transport/offline");
  expect((await diagnosis.cause())?.code).toBe("client/unexpected");
  vi.advanceTimersByTime(3_600_000);
  expect((await diagnosis.cause())?.code).toBe("transport/offline");
});

test("the cause of a failed attempt lasts through a long backoff", async () => {
  const { diagnosis, disconnect, fail } = failWhileOpen();
  disconnect();
  fail("provider/invalid-grant");
  fail("transport/closed");
  vi.advanceTimersByTime(30_000);
  expect((await diagnosis.cause())?.code).toBe("provider/invalid-grant");
});
