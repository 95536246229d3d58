// @ts-check
// A module without a panic hook traps on a panic, and nothing reads the message or the source location that it has built.
// Stable Rust cannot leave those out, so this does.

/** The functions of the standard library that only panic. */
const PANICS =
  /^<?(core|alloc|std)(\[\w+\])?::.*::(panic|panic_\w+|\w+_fail(ed)?|assert_failed.*|capacity_overflow|handle_(alloc_)?error)(::h\w+)?$/;
/** A body with no locals and the one instruction `unreachable`. */
const TRAP = Buffer.of(0, 0x00, 0x0b);
/** A `core::panic::Location` is the address and the length of a path, a line and a column. */
const LOCATION_BYTES = 16;
const PATH = /^[\w./\\:@+ -]+\.rs\0$/;

/** wasm-opt then removes the arguments of these calls. @type {(module: import("./module.mjs").Module) => void} */
export function trapOnPanics({ functions }) {
  if (functions.some(({ name }) => /::panicking::set_hook/.test(name)))
    throw new Error("The module sets a panic hook.");
  for (const func of functions) if (PANICS.test(func.name)) func.body = TRAP;
}

/** Zeros every source location and its path. @type {(module: import("./module.mjs").Module) => void} */
export function eraseLocations({ segments }) {
  /** @type {(address: number, length: number) => Buffer | undefined} */
  const read = (address, length) => {
    const segment = segments.find((it) => it.address <= address && address + length <= it.address + it.bytes.length);
    return segment?.bytes.subarray(address - segment.address, address - segment.address + length);
  };
  const unused = [];
  for (const { address, bytes } of segments) {
    for (let at = -address & 3; at + LOCATION_BYTES <= bytes.length; at += 4) {
      const path = read(bytes.readUInt32LE(at), bytes.readUInt32LE(at + 4) + 1);
      if (path && PATH.test(path.toString("latin1"))) unused.push(path, bytes.subarray(at, at + LOCATION_BYTES));
    }
  }
  for (const bytes of unused) bytes.fill(0);
}
