import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import * as wasm from "../generated/admin/remuda_admin.js";
import { derivedNonce, laneId } from "../src/access/succession/lineage.js";
import { keccak256 } from "../src/common/keccak.js";
import { readWasm } from "../src/node/files.js";

await wasm.default({ module_or_path: await readWasm("admin") });
const id = (): string => randomBytes(32).toString("hex");

test("the page's Keccak agrees with the WebAssembly's at every length up to three blocks", () => {
  for (let length = 0; length < 3 * 136; length++) {
    const name = randomBytes(length).toString("hex").slice(length);
    expect(Buffer.from(keccak256(Buffer.from(`remuda/name/v1${name}`))).toString("hex")).toBe(wasm.nameDigest(name));
  }
});

test("a nonce follows copies by id, and starts again after a copy by name", () => {
  const [nonce, first, second] = [id(), id(), id()];
  const byId = [first, second].map((streamId) => ({ streamId, isCopiedById: true }));
  expect(laneId(first, nonce)).toBe(wasm.laneId({ streamId: first, laneNonce: nonce }));
  expect(derivedNonce(byId, nonce)).toBe(laneId(second, laneId(first, nonce)));
  expect(derivedNonce([...byId, { streamId: id(), isCopiedById: false }], nonce)).toBe(nonce);
});
