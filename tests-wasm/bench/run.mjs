// Measures under Node.js: node run.mjs GLUE, the wasm-bindgen output with `--target nodejs`.
import { createRequire } from "node:module";

import { accelerate } from "../../pkg/dist/common/simd.js";
import { measure } from "./measure.mjs";

const glue = createRequire(import.meta.url)(process.argv[2]);
await accelerate(glue.useKernels);
measure(glue, (line) => console.log(line));
