import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { guides, manualPages } from "./blocks.js";
import { entries } from "./entries.js";

const ROOT = join(import.meta.dirname, "../..");
const read = (path: string) => readFileSync(join(ROOT, path), "utf8");
const prose = (path: string) => read(path).replace(/^```.*?^```/gms, "");
const files = (folder: string) =>
  readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !/^(\..*|node_modules|target|dist|test-results)$/.test(name))
    .flatMap((entry) => (entry.isDirectory() ? files(join(folder, entry.name)) : [join(folder, entry.name)]));
const FILES: string[] = files(".");
const anchors = (path: string) =>
  prose(path)
    .match(/(?<=^#+ ).*/gm)
    .map((it) =>
      it
        .toLowerCase()
        .replace(/[^\w -]/g, "")
        .replaceAll(" ", "-"),
    );

// The head of the error page is checked where it is included.
const PAGES = FILES.filter((path) => path.endsWith(".md") && !path.endsWith("errors-head.md"));

test.each(PAGES)("the links of %s lead somewhere", (page) => {
  const links = [
    ...prose(page)
      .replace(/`.*?`/g, "")
      .matchAll(/\]\((?!\w+:)([^)#]*)#?([^)]*)\)/g),
  ];
  const broken = links.filter(([, path, anchor]) => {
    const target = path ? join(dirname(page), path) : page;
    const leavesPackage = page.startsWith("pkg/") && !target.startsWith("pkg/");
    return leavesPackage || !existsSync(join(ROOT, target)) || (anchor && !anchors(target).includes(anchor));
  });
  expect(broken.map(([link]) => link)).toEqual([]);
});

const { files: packed } = JSON.parse(read("pkg/package.json"));
const isShipped = (path: string): boolean =>
  path.startsWith("pkg/") && [...packed, "README.md", "package.json"].includes(path.split("/")[1]);
/** The names of source files in code spans. */
const cited = (page: string): string[] => prose(page).match(/(?<=`)[\w/.-]+\.(ts|rs|tsv|md)(?=`)/g) ?? [];
const filesNamed = (name: string): string[] => FILES.filter((path) => `/${path}`.endsWith(`/${name}`));

test.each(PAGES.filter(isShipped))("%s cites no part of the repository that does not ship", (page) => {
  const sources = cited(page).filter((name) => filesNamed(name).length > 0 && !filesNamed(name).some(isShipped));
  const paths = prose(page).match(/(?<=`)(crate|examples|fixtures|pkg|spec|tests-wasm|vectors|www)\/[^`]*/g) ?? [];
  expect([...sources, ...paths]).toEqual([]);
});

test("the manual lists every page and entry point", () => {
  const pages = manualPages();
  expect(pages.filter((page) => !read("pkg/README.md").includes(`(${page})`))).toEqual([]);
  expect(Object.keys(entries()).filter((name) => !read("pkg/docs/reference/api.md").includes(`\`${name}\``))).toEqual(
    [],
  );
});

test("the pack suite names every guide", () => {
  const runner = read("tests-wasm/pack/guides.mjs");
  const isRun = (page: string): boolean =>
    new RegExp(`"${basename(page, ".md")}"|^  ${basename(page, ".md")}: `, "m").test(runner);
  expect(guides().length).toBeGreaterThan(10);
  expect(guides().filter((page) => !isRun(page))).toEqual([]);
});

test("each guarantee of the security page has tests that exist", () => {
  const [, guarantees] = read("pkg/docs/audit/security.md").split(/^## (?:Guarantees|What is not guaranteed)$/m);
  const [, table] = read("crate/INVARIANTS.md").split("## The manual's guarantees");
  expect(table.match(/(?<=^\| ).*?(?= \| `)/gm)).toEqual(guarantees.match(/(?<=^- \*\*).*?(?=\.\*\*)/gm));
  expect(table.match(/[\w/.-]+\.(ts|rs)(?=`)/g).filter((name) => filesNamed(name).length === 0)).toEqual([]);
});

test("each guarantee of the security page has checks in the simulation", () => {
  const [, guarantees] = read("pkg/docs/audit/security.md").split(/^## (?:Guarantees|What is not guaranteed)$/m);
  const generator = files("tests-wasm/world/generator").filter((path) => !/regressions|known-failures/.test(path));
  const source = generator.map(read).join("");
  const [, table] = read("tests-wasm/world/README.md").split("### Checks of each guarantee");
  for (const guarantee of guarantees.match(/(?<=^- \*\*).*?(?=\.\*\*)/gm)) {
    const row = table.split("\n").find((line) => line.startsWith(`| ${guarantee} |`));
    const checks = row?.match(/(?<=`)[\w/…-]+(?=`)/g) ?? ["a check of its own"];
    expect(checks.filter((name) => !new RegExp(`["\`]${name.replace("…", ".*")}`).test(source))).toEqual([]);
  }
});

test("code cites only pages that exist", () => {
  const sources = FILES.filter((path) => /\.(ts|mjs|rs|tsv|service)$/.test(path) && !path.startsWith("www/test/"));
  const pages = sources.flatMap((path) => read(path).match(/(?<![\w/])(pkg\/)?docs\/[a-z/-]+\.md/g) ?? []);
  expect(pages.filter((page) => !FILES.includes(page) && !FILES.includes(`pkg/${page}`))).toEqual([]);
});

test("the manual's Rust code is that of tested programs", () => {
  const unindent = (code: string): string => code.replace(/^ +/gm, "");
  const programs = unindent(
    ["manual", "audit", "topic"].map((name) => read(`tests-wasm/rust-app/src/${name}.rs`)).join(),
  );
  const blocks = [...read("pkg/docs/build/rust.md").matchAll(/^```rust\n(.*?)^```/gms)];
  expect(blocks).toHaveLength(4);
  for (const part of blocks.flatMap(([, code]) => code.split("\n\n"))) expect(programs).toContain(unindent(part));
});

test.each([
  ["README.md", "feed/index.html"],
  ["pkg/docs/start/tutorial.md", "editor/index.html"],
  ["pkg/docs/start/tutorial.md", "editor/main.js"],
  ["pkg/docs/start/tutorial.md", "access-server/server.js"],
])("%s shows examples/%s unchanged", (page, example) => expect(read(page)).toContain(read(`examples/${example}`)));
