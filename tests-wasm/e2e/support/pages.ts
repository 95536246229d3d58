/** Pages of the tests' own, which bundle the package with what it is used with. */
import { join } from "node:path";
import { ROOT } from "./root.js";

/** The directory to serve. `global-setup.ts` builds it. */
export const PAGES = join(ROOT, "tests-wasm/e2e/pages/dist");
/** The built demo pages. */
export const DEMO_PAGES = join(ROOT, "www/dist");
