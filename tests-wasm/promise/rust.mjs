// @ts-check
// The parts of the promise that Rust programs depend on.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { git, ROOT } from "./release.mjs";
import { compareTypes, readTypes } from "./rust-types.mjs";

/** @typedef {import("./runners.mjs").Result} Result */

/** The crates whose types reach a user of `remuda`. */
const CRATES = "bps client position registry remuda session streaming verify watchtower web wire".split(" ");

/** One result for each broken type, or else one for the crate. @type {(release: string, crate: string) => Result[]} */
function compareCrate(release, crate) {
  const file = `crate/${crate}`;
  /** @type {(where: string) => string[]} */
  const find = (where) =>
    `${git("grep", "-lE", "-e", "pub (struct|enum)", where, "--", `${file}/src/*.rs`)}`.trim().split("\n");
  const released = find(release).flatMap((object) => readTypes(`${git("show", object)}`));
  const todays = find("--untracked").flatMap((path) => readTypes(readFileSync(join(ROOT, path), "utf8")));
  const broken = compareTypes(released, todays).filter(({ failure }) => failure);
  if (broken.length > 0) return broken.map((result) => ({ file, ...result }));
  return [{ file, name: "public types keep their members", failure: undefined }];
}

/** The `e2e` suite builds and runs a copy of the release's Rust example. @type {(release: string) => Result} */
function compareExample(release) {
  const copy = "tests-wasm/rust-app/src/released.rs";
  const isSame =
    `${git("show", `${release}:examples/rust-page/src/lib.rs`)}` === readFileSync(join(ROOT, copy), "utf8");
  return {
    file: copy,
    name: "the Rust example is unchanged",
    failure: isSame ? undefined : "it differs from the release's",
  };
}

/** @type {(release: string) => Result[]} */
export const checkRust = (release) => [
  ...CRATES.flatMap((crate) => compareCrate(release, crate)),
  compareExample(release),
];
