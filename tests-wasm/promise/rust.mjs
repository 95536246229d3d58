// @ts-check
// The parts of the promise that Rust programs depend on.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { git, RELEASE, ROOT } from "./release.mjs";

/** @typedef {import("./runners.mjs").Result} Result */

/** The crates whose types reach a user of `remuda`. */
const CRATES = "bps client position registry remuda session streaming verify watchtower web wire".split(" ");
const ENUM = /^( *)(#\[non_exhaustive\]\s+(?:#.*\s+)*)?pub enum (\w+).*\{\n([\s\S]*?)^\1\}/gm;

/** The variants of each enum that a program may match without a wildcard. @type {(sources: string[]) => Map<string, string[]>} */
function variantsOf(sources) {
  /** @type {Map<string, string[]>} */
  const enums = new Map();
  for (const [, indent, isOpen, name = "", body = ""] of sources.join("\n").matchAll(ENUM)) {
    const variants = body.match(new RegExp(`(?<=^${indent} {4})[A-Z]\\w*`, "gm")) ?? [];
    if (!isOpen) enums.set(name, [...(enums.get(name) ?? []), ...variants].sort());
  }
  return enums;
}

/** A new variant breaks a `match`, and a missing one breaks its use. @type {(crate: string) => Result[]} */
function compareEnums(crate) {
  /** @type {(...where: string[]) => string[]} */
  const find = (...where) =>
    `${git("grep", "-l", "-e", "pub ", ...where, "--", `crate/${crate}/src`)}`.trim().split("\n");
  const released = variantsOf(find(RELEASE).map((object) => `${git("show", object)}`));
  const todays = variantsOf(find("--untracked").map((path) => readFileSync(join(ROOT, path), "utf8")));
  return [...released].map(([name, variants]) => {
    const now = todays.get(name) ?? [];
    const failure = `${now}` === `${variants}` ? undefined : `It had ${variants.join(", ")}. It has ${now.join(", ")}.`;
    return { file: `crate/${crate}`, name: `enum ${name} has the same variants`, failure };
  });
}

/** The `e2e` suite builds and runs today's Rust example, so the release's works if it is the same program. @type {() => Result} */
function compareExample() {
  const changed = `${git("diff", "--stat", RELEASE, "--", "examples/rust-page/src")}`;
  return { file: "examples/rust-page", name: "the Rust example is unchanged", failure: changed || undefined };
}

/** @type {() => Result[]} */
export const checkRust = () => [...CRATES.flatMap(compareEnums), compareExample()];
