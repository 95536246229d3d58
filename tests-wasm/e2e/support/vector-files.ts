/** The files of conformance vectors. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./root.js";

/** `access.json` has another format, and runners of its own. */
export const VECTOR_FILES: string[] = readdirSync(join(ROOT, "vectors")).filter(
  (name) => name.endsWith(".json") && name !== "access.json",
);
