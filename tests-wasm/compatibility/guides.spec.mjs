// The starter and each guide of the last release, with that release's own steps and assertions.
import { basename, join } from "node:path";
import { test } from "@playwright/test";
import { FOLDER, TARBALL } from "./release.mjs";

const { guides } = await import(join(FOLDER, "pkg/test/blocks.ts"));
const { init } = await import(join(FOLDER, "tests-wasm/pack/init.mjs"));
const drivers = await import(join(FOLDER, "tests-wasm/pack/guides.mjs"));

// Playwright sets this in its workers, and it changes the output that the guides show.
delete process.env.FORCE_COLOR;

const tarballs = [TARBALL, process.env.REMUDA_PLATFORM_TARBALL];
/** The other guides with a page must work without the platform package. */
const NATIVE_PAGE_GUIDE = "tutorial";

/** @type {(name: string) => Promise<void>} */
function runGuide(name) {
  if (name === "nextjs") return drivers.nextGuide(...tarballs);
  if (name === "testing" && drivers.testingGuide) return drivers.testingGuide(...tarballs);
  if (name === NATIVE_PAGE_GUIDE) return drivers.pageGuide(name, ...tarballs);
  if (name in drivers.pageDrivers) return drivers.pageGuide(name, TARBALL);
  // The driver runs its whole list, and each guide needs a result of its own.
  drivers.nodeQueue.splice(0, Infinity, name);
  return drivers.nodeGuides(...tarballs);
}

// The slowest program starts first.
test("starter", () => init(...tarballs));
for (const page of [...guides(), "docs/operate/backup.md"]) test(page, () => runGuide(basename(page, ".md")));
