/** `remuda/watchtower/actor` over the caller's own `read` and `submit`: encodings, prices and malformed answers. */
import { expect, test } from "vitest";
import { encode } from "../src/watchtower/actor/calls.js";
import { withRecovery } from "../src/watchtower/recovery-load.js";
import type { ActorCall } from "../src/watchtower-actor.js";
import { decodeEvent, developmentWrap, feedActor } from "../src/watchtower-actor.js";

const wasm = await withRecovery((module) => module);
const sender = "ab".repeat(20);
const account = new Uint8Array(20).fill(0xab);
const TERMS = {
  feePerKeyEpochCby: 333n,
  publisherTreasury: account,
  protocolFeeBps: 250n,
  keyEpochBlocks: 10n,
  minPurchaseEpochs: 2n,
};
const HEAD = {
  headSequence: 0n,
  floorSequence: 1n,
  owner: account,
  publisherKey: new Uint8Array(32),
  currentSigningKeyId: 1n,
  subscriptionPolicy: "PUBLIC",
  paidStreamConfig: TERMS,
  chainId: 1n,
  blockHeight: 59n,
};

/** An actor whose answers are fixed, by method. An answer with a `code` is an error. */
function scripted(answers: Record<string, object>) {
  const calls: ActorCall[] = [];
  const answer = async (call: ActorCall) => {
    calls.push(call);
    return { body: encode(wasm, answers[call.method]), isError: "code" in answers[call.method] };
  };
  return { calls, actor: feedActor({ stream: "s", sender: `0x${sender}`, read: answer, submit: answer }) };
}

const quote = (activeUntilKeyEpoch: bigint | null, options: object) =>
  scripted({ get_head: HEAD, get_access: { activeUntilKeyEpoch } }).actor.quote(options);

test("a transaction is deterministic CBOR, and unknown events are left out", async () => {
  const revoked = { event: "AccountKeyRevoked", account, accountKeyId: 3n, blockHeight: 7n, later: true };
  const { actor, calls } = scripted({ revoke_account_key: { result: {}, events: [{ event: "toString" }, revoked] } });
  expect(await actor.revokeAccountKey(3n)).toEqual({
    events: [{ type: "AccountKeyRevoked", account: sender, accountKeyId: 3n, blockHeight: 7n }],
  });
  const hex = (text: string): string => Buffer.from(text).toString("hex");
  const body = new Uint8Array(Buffer.from(`a267${hex("account")}54${sender}6e${hex("account_key_id")}03`, "hex"));
  expect(calls).toEqual([{ method: "revoke_account_key", target: "key-manager", stream: "s", sender, body }]);
});

test("an event from another source is decoded", async () => {
  const fields = { streamId: new Uint8Array(32), timestampUnixMs: 5n, reason: "timeout" };
  const decoded = await decodeEvent(encode(wasm, { event: "IngestFailed", ...fields }));
  expect(decoded).toEqual({ type: "IngestFailed", ...fields });
  await expect(decodeEvent(Uint8Array.of(0xff))).rejects.toMatchObject({ code: "actor/bad-answer" });
});

test.each([
  ["a first purchase is raised to the minimum", null, {}, [5n, 6n, 2n, 0n, 682n]],
  ["the protocol fee is rounded down", null, { epochs: 3 }, [5n, 7n, 3n, 0n, 1023n]],
  ["paid epochs are not charged", 6n, { epochs: 4 }, [7n, 8n, 2n, 0n, 682n]],
  ["a covered target is free", 9n, {}, [10n, 5n, 0n, 0n, 0n]],
  ["a lapsed access is charged from its end", 1n, {}, [2n, 5n, 4n, 3n, 1365n]],
])("%s", async (_, activeUntil, options, expected) => {
  const { fromKeyEpoch, toKeyEpoch, epochsCharged, pastEpochsCharged, totalAmountCby } = await quote(
    activeUntil,
    options,
  );
  expect([fromKeyEpoch, toKeyEpoch, epochsCharged, pastEpochsCharged, totalAmountCby]).toEqual(expected);
});

test.each([
  ["actor/min-purchase-not-met", { epochs: 1 }],
  ["actor/acquire-range-too-large", { epochs: 257 }],
  ["actor/invalid-target-key-epoch", { targetKeyEpoch: 4n }],
  ["client/invalid-argument", { epochs: 0 }],
  ["client/invalid-argument", { epochs: 1.5 }],
  ["client/invalid-argument", { epochs: 2, targetKeyEpoch: 6n }],
  ["client/invalid-argument", { beneficiary: "alice" }],
])("a quote is refused with %s for %o", (code, options) =>
  expect(quote(null, options)).rejects.toMatchObject({ code }),
);

test.each([
  [{ code: "EPOCHS_NOT_WRAPPED", missingEpochs: [4n, 5n] }, "actor/epochs-not-wrapped"],
  [{ code: "OUT_OF_GAS", used: 9n }, "actor/refused"],
  // An actor cannot answer with a code that only the client may decide.
  [{ code: "EPOCH_PASSED" }, "actor/refused"],
])("the error %o keeps its fields", (cause, code) =>
  expect(scripted({ get_head: cause }).actor.head()).rejects.toMatchObject({ code, cause }),
);

test.each([
  ["get_head.head_sequence", { headSequence: "1" }],
  ["get_head.owner", { owner: new Uint8Array(19) }],
  ["get_head.subscription_policy", { subscriptionPolicy: "public" }],
  ["get_head.paid_stream_config.key_epoch_blocks", { paidStreamConfig: { ...TERMS, keyEpochBlocks: 0n } }],
])("a malformed %s is named", async (path, change) => {
  const reading = scripted({ get_head: { ...HEAD, ...change } }).actor.head();
  await expect(reading).rejects.toMatchObject({ code: "actor/bad-answer", details: expect.stringContaining(path) });
});

test("a failure of the caller's functions is typed, and an abort keeps its reason", async () => {
  const cause = new Error("the wallet is locked");
  const fail = (): never => {
    throw cause;
  };
  const actor = feedActor({ stream: "s", sender, read: fail, submit: fail });
  await expect(actor.head()).rejects.toMatchObject({ code: "actor/unreachable", cause });
  await expect(actor.unsubscribe()).rejects.toMatchObject({ code: "actor/submit-failed", cause });
  await expect(actor.unsubscribe({ signal: AbortSignal.abort("stop") })).rejects.toBe("stop");
  const empty = feedActor({ stream: "s", read: async () => undefined });
  await expect(empty.head()).rejects.toMatchObject({ code: "actor/bad-answer" });
});

test("bad options are named before any call", async () => {
  const endpoint = "https://node.example";
  expect(() => feedActor({ stream: "s" })).toThrow("`read`");
  expect(() => feedActor({ stream: "", endpoint })).toThrow("`stream`");
  expect(() => feedActor({ stream: "s", endpoint, sender: "0x12" })).toThrow("`sender`");
  expect(() => feedActor({ stream: "s", endpoint: "http://node.example" })).toThrow("`endpoint`");
  expect(() => developmentWrap(endpoint)).toThrow("localhost");
  const { actor, calls } = scripted({});
  await expect(actor.subscribe({ mode: "PULL" })).rejects.toThrow("`mode`");
  await expect(actor.publish({ message: Uint8Array.of(1) })).rejects.toThrow("`published`");
  await expect(actor.registerContentKeys({ epochs: 1 })).rejects.toThrow("`wrap`");
  expect(calls).toEqual([]);
});
