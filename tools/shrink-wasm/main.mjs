// @ts-check
// Usage: node main.mjs MODULE.wasm
// Rewrites a module from wasm-bindgen in place, so that it compresses better after wasm-opt.
import { readFileSync, writeFileSync } from "node:fs";
import { readModule, writeModule } from "./module.mjs";
import { nameBySimilarity } from "./order.mjs";
import { eraseLocations, trapOnPanics } from "./panics.mjs";

const [path = ""] = process.argv.slice(2);
const module = readModule(readFileSync(path));
trapOnPanics(module);
eraseLocations(module);
nameBySimilarity(module);
writeFileSync(path, writeModule(module));
