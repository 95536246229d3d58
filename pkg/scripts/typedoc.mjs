// @ts-check
// TypeDoc's options: one module for each entry point of the package.
import { readFileSync } from "node:fs";

/** @type {{ exports: Record<string, { types?: string }> }} */
const manifest = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));

export default {
  entryPoints: Object.values(manifest.exports).flatMap(
    ({ types }) => types?.replace(/^\.\/dist(.*)\.d\.ts$/, "../src$1.ts") ?? [],
  ),
  tsconfig: "../tsconfig.json",
  out: "../../target/typedoc",
  readme: "none",
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  // `npm run check` reports type errors.
  skipErrorChecking: true,
  validation: { notExported: false },
};
