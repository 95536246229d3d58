/** Packs many small, ordered payloads into few records. Each record costs a round trip, two signatures and a synced write. */
export { unpack } from "./pack/format.js";
export { Packer, type PackerOptions } from "./pack/packer.js";
