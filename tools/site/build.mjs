// @ts-check
// Builds the manual and the API reference into `dist`. A broken link or anchor fails the build.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "vitepress";
import { writeReference } from "./api.mjs";
import { brokenLinks } from "./links.mjs";

const SITE = import.meta.dirname;
const ROOT = join(SITE, "../..");
const PACKAGE = join(ROOT, "pkg");
const PAGES = join(SITE, ".pages");

// The API's signatures name types of Yjs, React and Playwright.
if (!existsSync(join(ROOT, "node_modules")))
  execFileSync("npm", ["ci", "--ignore-scripts", "--prefix", ROOT], { stdio: "inherit" });

rmSync(PAGES, { recursive: true, force: true });
for (const name of ["docs", "CHANGELOG.md"]) cpSync(join(PACKAGE, name), join(PAGES, name), { recursive: true });
cpSync(join(PACKAGE, "README.md"), join(PAGES, "index.md"));
await writeReference(PACKAGE, join(PAGES, "api"));
await build(SITE);

const broken = brokenLinks(join(SITE, "dist"));
if (broken.length > 0) throw new Error(`These links are broken:\n${broken.join("\n")}`);
console.log("The site is in tools/site/dist. To read it, run: npm run preview --prefix tools/site");
