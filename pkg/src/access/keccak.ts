/** Keccak-256 for the page, which has no WebAssembly of its own. It hashes only public ids and grants. */

const RATE_BYTES = 136;
const ROUNDS = 24;

const rotate = (lane: bigint, bits: number): bigint =>
  BigInt.asUintN(64, lane << BigInt(bits)) | (lane >> BigInt(64 - bits));

export function keccak256(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const padded = new Uint8Array((Math.floor(bytes.length / RATE_BYTES) + 1) * RATE_BYTES);
  const view = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 1;
  view.setUint8(padded.length - 1, view.getUint8(padded.length - 1) | 0x80);
  let state: bigint[] = Array(25).fill(0n);
  for (let at = 0; at < padded.length; at += RATE_BYTES)
    state = permute(state.map((lane, i) => (8 * i < RATE_BYTES ? lane ^ view.getBigUint64(at + 8 * i, true) : lane)));
  for (const [i, lane] of state.slice(0, 4).entries()) view.setBigUint64(8 * i, lane, true);
  return padded.slice(0, 32);
}

/** Keccak-f[1600], as in FIPS 202 §3.2. */
function permute(input: bigint[]): bigint[] {
  const at = (lanes: bigint[], x: number, y = 0): bigint => lanes[(x % 5) + 5 * y] as bigint;
  let [state, register] = [input, 1];
  for (let round = 0; round < ROUNDS; round++) {
    const parity = [0, 1, 2, 3, 4].map((x) => [0, 1, 2, 3, 4].reduce((sum, y) => sum ^ at(state, x, y), 0n));
    const mixed = state.map((lane, i) => lane ^ at(parity, i + 4) ^ rotate(at(parity, i + 1), 1));
    const moved = [...mixed];
    for (let step = 0, x = 1, y = 0; step < 24; step++) {
      const lane = rotate(at(mixed, x, y), (((step + 1) * (step + 2)) / 2) % 64);
      [x, y] = [y, (2 * x + 3 * y) % 5];
      moved[x + 5 * y] = lane;
    }
    state = moved.map((lane, i) => lane ^ (~at(moved, i + 1, Math.floor(i / 5)) & at(moved, i + 2, Math.floor(i / 5))));
    for (let bit = 0; bit < 7; bit++) {
      if (register & 1) state[0] = at(state, 0) ^ (1n << BigInt(2 ** bit - 1));
      register = ((register << 1) ^ (register & 0x80 ? 0x71 : 0)) & 0xff;
    }
  }
  return state;
}
