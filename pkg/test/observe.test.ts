import { expect, test, vi } from "vitest";
import { observe, redact } from "../src/observe.js";
import { UNKNOWN } from "../src/cbqs/options.js";

function client() {
  const remuda = Object.assign(new EventTarget(), { status: UNKNOWN });
  const emit = (type: string, detail: object) => remuda.dispatchEvent(new CustomEvent(type, { detail }));
  return { remuda, emit };
}

test("counts what happens, hands it on to a meter, and stops", () => {
  const { remuda, emit } = client();
  const added: unknown[] = [];
  const recorded: unknown[] = [];
  const meter = {
    createCounter: (name: string) => ({ add: (value: number, attributes?: object) => added.push([name, value, attributes]) }),
    createHistogram: (name: string) => ({ record: (value: number, attributes?: object) => recorded.push([name, value >= 0, attributes]) }),
  };
  const measure = vi.spyOn(performance, "measure");
  const observation = observe(remuda, { meter, marks: true });
  emit("status", { ...UNKNOWN, connection: "open" });
  emit("status", { ...UNKNOWN, connection: "open" });
  emit("batch", { records: 7 });
  emit("append", { entry: 1n, state: "sent" });
  emit("append", { entry: 1n, state: "durable" });
  emit("append", { entry: 2n, state: "failed", failure: { code: "provider/verb-denied" } });
  emit("failure", { failure: { code: "verify/signature" } });
  expect(observation.counters).toEqual({
    ...{ records: 7, batches: 1, transitions: 0, appends: 2, appendsDurable: 1, appendsFailed: 1, connections: 1, failures: 1 },
  });
  expect(added).toContainEqual(["remuda.failures", 1, { code: "verify/signature" }]);
  expect(recorded).toEqual(["durable", "failed"].map((state) => ["remuda.append.duration", true, { state }]));
  expect(measure).toHaveBeenCalledTimes(2);
  observation.stop();
  emit("batch", { records: 7 });
  expect(observation.counters.records).toBe(7);
});

test("what may be logged has no payload and no key in it", async () => {
  const { privateKey } = (await crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"])) as CryptoKeyPair;
  const item = { item: 3n, payload: new TextEncoder().encode("secret"), dataKeys: [{ generation: 1n, key: new Uint8Array(32) }] };
  expect(redact({ ...item, signer: privateKey, renewGrant: () => null, sealed: null })).toEqual({
    ...{ item: "3", payload: "[6 bytes]", dataKeys: [{ generation: "1", key: "[32 bytes]" }] },
    ...{ signer: "[private key]", renewGrant: "[function]", sealed: null },
  });
});
