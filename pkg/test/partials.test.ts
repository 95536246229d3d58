/** Threshold combination, against `@noble/curves` as an independent implementation. */
import { createHash } from "node:crypto";
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { expect, test } from "vitest";
import { combinePartials } from "../src/watchtower-recovery.js";

const { G1, G2, fields } = bls12_381;
const DST = "cbss/ibe/cip7-content-key/v1";

/** A committee whose polynomial, identity and signing order all follow from `seed`. */
function deal(seed: number, threshold: number, members: number) {
  const draw = (name: string): Buffer => createHash("sha512").update(`${seed}/${name}`).digest();
  const scalar = (name: string): bigint => fields.Fr.create(BigInt(`0x${draw(name).toString("hex")}`));
  const coefficients = Array.from({ length: threshold }, (_, degree) => scalar(`coefficient ${degree}`));
  const share = (index: number): bigint =>
    coefficients.reduceRight((sum, coefficient) => fields.Fr.create(sum * BigInt(index) + coefficient), 0n);
  const identity = new Uint8Array(draw("identity").subarray(0, 1 + ((seed * 13) % 64)));
  const point = G1.hashToCurve(identity, { DST });
  const publicKey = (index: number): Uint8Array => G2.Point.BASE.multiply(share(index)).toBytes();
  const sign = (index: number) => ({ index, signature: point.multiply(share(index)).toBytes() });
  const indexes = Array.from({ length: members }, (_, at) => at + 1);
  return {
    identity,
    committee: { threshold, mpk: publicKey(0), vssCommitments: indexes.map(publicKey) },
    partials: indexes.toSorted((a, b) => draw(`order ${a}`).compare(draw(`order ${b}`))).map(sign),
    sigma: sign(0).signature,
    sign,
  };
}

test.each([
  [1, 1, 1],
  [2, 2, 3],
  [3, 3, 5],
  [4, 4, 5],
  [5, 7, 10],
])("seed %i: %i of %i partials give the master secret's signature", async (seed, threshold, members) => {
  const { identity, committee, partials, sigma } = deal(seed, threshold, members);
  for (const some of [partials.slice(0, threshold), partials.slice(-threshold)])
    expect(await combinePartials({ identity, committee, partials: some })).toEqual({ sigma, rejected: [] });
});

test("each kind of bad partial is named and skipped", async () => {
  const { identity, committee, sigma, sign } = deal(9, 2, 7);
  const bad = [
    { index: 1, signature: sign(2).signature },
    { index: 2, signature: deal(10, 1, 1).sigma },
    { index: 3, signature: Uint8Array.of(0xc0, ...new Uint8Array(47)) },
    { index: 4, signature: sign(4).signature.subarray(1) },
    // On the curve, and outside the subgroup.
    { index: 5, signature: Uint8Array.of(0x80, ...new Uint8Array(46), 4) },
    sign(0),
    sign(8),
  ];
  const combined = await combinePartials({ identity, committee, partials: [...bad, sign(1), sign(7)] });
  expect(combined).toEqual({ sigma, rejected: [1, 2, 3, 4, 5, 0, 8] });
});

test("a repeated partial counts once, and too few are a typed error", async () => {
  const { identity, committee, sign } = deal(11, 2, 3);
  const partials = [sign(1), sign(1), { ...sign(2), index: 3 }];
  await expect(combinePartials({ identity, committee, partials })).rejects.toMatchObject({
    code: "actor/too-few-partials",
    details: "1 of 2; bad partials from members 3",
    cause: { valid: 1, threshold: 2, rejected: [3] },
  });
});

test("commitments of another key, or a lowered threshold, give no signature", async () => {
  const { identity, committee, partials } = deal(12, 2, 2);
  for (const change of [{ mpk: deal(13, 1, 1).committee.mpk }, { threshold: 1 }]) {
    const combining = combinePartials({ identity, committee: { ...committee, ...change }, partials });
    await expect(combining).rejects.toMatchObject({ code: "actor/wrong-committee" });
  }
  const combining = combinePartials({ identity, committee: { ...committee, threshold: 0 }, partials });
  await expect(combining).rejects.toMatchObject({ code: "client/invalid-argument" });
});
