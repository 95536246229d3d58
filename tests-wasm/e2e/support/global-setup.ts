import { join } from "node:path";
import { build } from "vite";
import { writeBlocks } from "./documentation.js";
import { PAGES } from "./pages.js";
import { writeWiki } from "./swapped.js";

/** Builds the test pages once, before the parallel workers start. */
export default async function buildPages(): Promise<void> {
  writeBlocks();
  writeWiki();
  await build({ configFile: join(PAGES, "../vite.config.ts") });
}
