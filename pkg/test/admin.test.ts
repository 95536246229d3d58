/** The formats of `remuda/admin`, against bytes written out from CIP-39 and independent cryptography. */
import { createHmac, hkdfSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect, test } from "vitest";
import * as ownGrant from "../src/access/own-grant.js";
import * as admin from "../src/admin.js";
import { rightsOf } from "../src/cbqs/page/access.js";

const hex = (value) => Buffer.from(value).toString("hex");
const bytes = (digits: string) => new Uint8Array(Buffer.from(digits, "hex"));
const uint = (size: number, value) => value.toString(16).padStart(size * 2, "0");
const keccak = (domain: string, digits: string) => hex(keccak_256(bytes(hex(domain) + digits)));
const [A, B, OWNER] = ["aa".repeat(32), "bb".repeat(32), "cc".repeat(20)];
const context = `01${uint(8, 7)}${B}`;
const config = admin.defaultConfig("fast");
const CONFIG = Object.values(config)
  .map((value, index) => uint([8, 8, 4, 8, 8, 4, 8, 8, 8, 2, 4, 4][index], value))
  .join("");
const baseRateAdmission = {
  acceptsNew: true,
  maxActiveStreams: 1n,
  maxTotalRetainedBytes: 2n,
  maxTotalAppendBytesPerSec: 3n,
  maxTotalDeliveredBytesPerSec: 4n,
};
const STREAM: admin.StreamRecord = {
  chainInstanceId: B,
  streamId: A,
  purpose: "main",
  owner: OWNER,
  ownerNonce: 1n,
  adminKey: A,
  rotationKey: null,
  deliveryClass: "fast",
  encrypted: false,
  linkedStreamId: null,
  provider: OWNER,
  providerSigningKey: A,
  authorizationGeneration: 1n,
  encryptionGeneration: 0n,
  pricingGeneration: 1n,
  status: "active",
  config,
  pricingBasis: { quoteDigest: A },
  ratePerBlock: 8_000n,
  escrowBalance: 0n,
  lastSettledBlock: 1n,
  suspendedAtBlock: null,
  suspensionGraceDeadlineBlock: null,
  createdAtBlock: 1n,
};
const { vectors } = JSON.parse(readFileSync(new URL("../../vectors/decode.json", import.meta.url), "utf8"));
const RECEIPT = vectors.find((it) => it.in.type === "KeyBatchReceiptV1" && it.expect.ok).in.bytes;

test.each([
  [
    "RegisterProvider",
    {
      signingKey: A,
      endpoints: [{ transport: "web-socket", uri: "wss://a.example" }],
      quoteKey: B,
      baseRateAdmission,
      metadataHash: A,
    },
    `01 01${A} 00000001 01 0000000f${hex("wss://a.example")} 01${B} 01${uint(8, 1)}${uint(16, 2)}${uint(16, 3)}${uint(16, 4)} ${A}`,
  ],
  ["UpdateProvider", { quoteKey: B, metadataHash: A }, `02 00 00 0101${B} 00 01${A}`],
  ["SetProviderStatus", { status: "draining" }, "03 02"],
  [
    "CreateStream",
    {
      ownerNonce: 5n,
      initialEscrow: 1n << 100n,
      adminKey: A,
      rotationKey: B,
      deliveryClass: "fast",
      encrypted: true,
      provider: OWNER,
      config,
    },
    `04 ${uint(8, 5)} ${uint(16, 1n << 100n)} 01${A} 0101${B} 02 01 ${OWNER} ${CONFIG} 00`,
  ],
  [
    "UpdateStream",
    { streamId: A, config, rotationKey: B, bumpAuthorizationGeneration: true },
    `05 ${A} 01${CONFIG} 00 0101${B} 00 01`,
  ],
  ["UpdateStream", { streamId: A, rotationKey: "clear", bumpAuthorizationGeneration: false }, `05 ${A} 00 00 02 00 00`],
  ["TopUpStream", { streamId: A, amount: 9n }, `06 ${A} ${uint(16, 9)}`],
  ["SettleStreamRent", { streamId: A }, `07 ${A}`],
  ["CloseStream", { streamId: A }, `08 ${A}`],
  ["ActivateKeyGeneration", { receipt: bytes(RECEIPT), bumpAuthorizationGeneration: true }, `09 ${RECEIPT} 01`],
])("%s has the bytes of §5", async (type, fields, layout) => {
  const expected = `01${layout.replaceAll(" ", "")}`;
  expect(hex(await admin.encodeInstruction({ type, ...fields }))).toBe(expected);
  expect(await admin.decodeInstruction(bytes(expected))).toMatchObject({ type, ...fields });
  await expect(admin.decodeInstruction(bytes(`${expected}00`))).rejects.toThrow(/^decode\//);
});

test.each([-1, 1.5, "9", 1n << 128n, undefined])("the amount %s is refused by name", async (amount) => {
  await expect(admin.encodeInstruction({ type: "TopUpStream", streamId: A, amount })).rejects.toThrow(
    "`amount` must be a whole number",
  );
});

test("ids and keys derive as in §4.1 and §9.2", async () => {
  const hkdf = (domain: string, digits: string) =>
    hex(hkdfSync("sha256", bytes(B), "", bytes(hex(domain) + digits), 32));
  expect(await admin.deriveStreamId({ context, owner: `0x${OWNER}`, ownerNonce: 3 })).toBe(
    keccak("cbqs/stream-id/v1", context.slice(2) + OWNER + uint(8, 3)),
  );
  expect(await admin.deriveKeyStreamId(A)).toBe(keccak("cbqs/key-stream-id/v1", A));
  expect(hex(await admin.deriveDataKey({ root: B, streamId: A, generation: 2 }))).toBe(
    hkdf("cbqs/data-key/v1", A + uint(8, 2)),
  );
  const seed = hkdf("cbqs/rotation-signing/v1", A);
  expect(await admin.deriveRotationKey({ root: B, streamId: A })).toEqual({
    seed,
    publicKey: hex(ed25519.getPublicKey(bytes(seed))),
  });
});

test("rent rounds units up, has a floor and accrues by the block", async () => {
  const units = { retainedUnitBytes: 2 ** 30, throughputUnitBytesPerSec: 2 ** 20, deliveredUnitBytesPerSec: 2 ** 20 };
  const rates = {
    ...units,
    retainedUnitRatePerBlock: 67,
    throughputUnitRatePerBlock: 8_000,
    deliveredUnitRatePerBlock: 66_700,
  };
  const price = (retainedBytesLimit: number, rate: number) =>
    admin.basePrice({
      rates,
      config: { ...config, retainedBytesLimit, maxAppendBytesPerSec: rate, maxDeliveredBytesPerSec: rate },
    });
  expect((await price(2 ** 30 + 1, 1)).ratePerBlock).toBe(2n * 67n + 8_000n + 66_700n);
  expect(await price(1, 0)).toEqual({ ratePerBlock: 8_000n, creationCharge: 4_838_400_000n });
  await expect(price(0, 0)).rejects.toThrow("capacity is zero");
  expect(await admin.accruedRent({ ratePerBlock: 8_000, lastSettledBlock: 10, height: 13 })).toBe(24_000n);
  await expect(admin.accruedRent({ ratePerBlock: 8_000, lastSettledBlock: 10, height: 9 })).rejects.toThrow("`height`");
});

test("a price quote holds only for its signer and until its block", async () => {
  const quoteKey = hex(ed25519.getPublicKey(bytes(A)));
  const capacity = [config.retainedBytesLimit, config.maxAppendBytesPerSec, config.maxDeliveredBytesPerSec].map((it) =>
    uint(8, it),
  );
  const body = [
    context,
    OWNER,
    OWNER,
    A,
    uint(8, 1),
    "02",
    ...capacity,
    uint(16, 9_000),
    uint(8, 100),
    keccak("cbqs/signing-key-id/v1", `01${quoteKey}`),
  ].join("");
  const digest = keccak("cbqs/price-quote/v1", body);
  const signed = (seed: string) => bytes(body + hex(ed25519.sign(bytes(digest), bytes(seed))));
  const baseRateReserved = { reservedStreams: 0, retainedBytes: 0, appendBytesPerSec: 0, deliveredBytesPerSec: 0 };
  const provider = {
    chainInstanceId: B,
    provider: OWNER,
    signingKey: A,
    endpoints: [],
    quoteKey,
    baseRateAdmission,
    baseRateReserved,
    liveAssignedStreams: 0,
    status: "active",
    metadataHash: A,
    registeredBlock: 1,
  };
  const request = {
    context,
    streamId: A,
    owner: OWNER,
    deliveryClass: "fast",
    pricingGeneration: 1,
    config,
    height: 100,
    provider,
  };
  expect(await admin.verifyPriceQuote(signed(A), request)).toMatchObject({ ratePerBlock: 9_000n, digest });
  await expect(admin.verifyPriceQuote(signed(B), request)).rejects.toThrow("verify/signature");
  await expect(admin.verifyPriceQuote(signed(A), { ...request, height: 101 })).rejects.toThrow("verify/result-binding");
});

test.each([["all"], [[A]], [[A, B]]])("a page reads its own grant as Rust does, with the lanes %j", async (lanes) => {
  const { adminSeed, root } = admin.generateOwnerKeys();
  const stream = { ...STREAM, authorizationGeneration: 258n, adminKey: await admin.derivePublicKey(adminSeed) };
  const holderKey = ed25519.getPublicKey(ed25519.utils.randomSecretKey());
  const issue = (more = {}) => admin.issueGrant({ context, stream, adminSeed, root }, { holderKey, lanes, ...more });
  const grant = await issue();
  const [digits, fields] = [hex(grant), await admin.decodeGrant(grant)];
  expect(ownGrant.generationOf(digits)).toBe(uint(8, 258));
  expect(ownGrant.renewalTagOf(digits)).toBe(fields.streamId + uint(8, 258) + fields.grantNonce);
  expect(ownGrant.holderKeyOf(digits)).toBe(fields.holderSigningKey);
  expect(ownGrant.issuedAtMs(digits)).toBe(Number(fields.notBeforeMs));
  expect(ownGrant.termsOf(hex(await issue()))).toBe(ownGrant.termsOf(digits));
  expect(ownGrant.termsOf(hex(await issue({ verbs: ["CONSUME"] })))).not.toBe(ownGrant.termsOf(digits));
  expect(rightsOf("ada", grant)).toMatchObject({ verbs: fields.verbs, lanes: fields.laneScope });
});

test("a grant's nonce carries `closeLanes` and one hidden tag for each user", async () => {
  const keys = admin.generateOwnerKeys();
  const nonceOf = async (request: object, { adminSeed, root } = keys, streamId = A): Promise<string> => {
    const stream: admin.StreamRecord = {
      ...STREAM,
      streamId,
      adminKey: await admin.derivePublicKey(adminSeed),
    };
    const holderKey = ed25519.getPublicKey(ed25519.utils.randomSecretKey());
    const grant = await admin.issueGrant({ context, stream, adminSeed, root }, { holderKey, ...request });
    return (await admin.decodeGrant(grant)).grantNonce;
  };
  const tagOf = async (...args: Parameters<typeof nonceOf>): Promise<string> => (await nonceOf(...args)).slice(16, 40);
  expect(await nonceOf({})).toMatch(new RegExp(`^${hex("remuda")}0100${"00".repeat(12)}.{24}$`));
  expect(await nonceOf({ closeLanes: false })).toMatch(new RegExp(`^${hex("remuda")}0101`));
  const ada = { user: "ada" };
  const tag = createHmac("sha256", bytes(keys.root)).update(`remuda/member/v1\n${A}\nada`).digest("hex").slice(0, 24);
  expect([await tagOf(ada), await tagOf(ada, admin.withNewAdminKey(keys))]).toEqual([tag, tag]);
  expect([await tagOf({ user: "bob" }), await tagOf(ada, keys, B)]).not.toContain(tag);
  expect(await nonceOf(ada)).not.toBe(await nonceOf(ada));
  await expect(nonceOf({ closeLanes: "false" })).rejects.toThrow("`closeLanes` must be true or false");
  await expect(nonceOf({ user: "" })).rejects.toThrow("`user`");
});

test("a new admin key keeps every earlier seed, and an error shows none", () => {
  const first = admin.generateOwnerKeys();
  const second = admin.withNewAdminKey(first);
  expect(admin.withNewAdminKey(second)).toEqual({
    ...first,
    adminSeed: expect.not.stringMatching(`${first.adminSeed}|${second.adminSeed}`),
    earlierAdminSeeds: [second.adminSeed, first.adminSeed],
  });
  expect(() => admin.withNewAdminKey({ ...first, earlierAdminSeeds: [A.slice(1)] })).toThrow(
    /`keys.earlierAdminSeeds\[0\]` must be 64 hex digits.*not this string/,
  );
});
