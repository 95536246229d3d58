import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { expect, test } from "vitest";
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

test("the manual lists every page and entry point, and its security page cites existing tests", () => {
  const pages = files("pkg/docs").map((path) => relative("pkg", path));
  expect(pages.filter((page) => !read("pkg/README.md").includes(`(${page})`))).toEqual([]);
  expect(Object.keys(entries()).filter((name) => !read("pkg/docs/install.md").includes(`\`${name}\``))).toEqual([]);
  const cited = read("pkg/docs/security.md").match(/[\w/.-]+\.(ts|rs)(?=`)/g);
  expect(cited.filter((name) => !FILES.some((path) => path.endsWith(`/${name}`)))).toEqual([]);
});

test.each([
  ["README.md", "feed/index.html"],
  ["pkg/docs/getting-started.md", "feed/index.html"],
  ["pkg/docs/tutorial.md", "editor/index.html"],
  ["pkg/docs/tutorial.md", "editor/main.js"],
  ["pkg/docs/tutorial.md", "access-server/server.js"],
])("%s shows examples/%s unchanged", (page, example) => expect(read(page)).toContain(read(`examples/${example}`)));
