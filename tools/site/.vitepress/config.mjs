// @ts-check
import { readFileSync } from "node:fs";
import { slug } from "github-slugger";
import { defineConfig } from "vitepress";

/** @type {(page: string) => string} */
const read = (page) => readFileSync(new URL(`../.pages/${page}`, import.meta.url), "utf8");

/** The entries of a Markdown list of links. @type {(markdown: string, base: string) => { text: string, link: string }[]} */
function itemsOf(markdown, base) {
  return Array.from(markdown.matchAll(/^- \[(.*)\]\((.*)\.md\)/gm), ([, text, path]) => ({ text, link: base + path }));
}

// The package's README is the table of contents.
const [, ...sections] = read("index.md").split(/^### /m);

export default defineConfig({
  title: "Remuda",
  description: "Shared documents, messages and files that work offline, and that each browser verifies.",
  srcDir: ".pages",
  outDir: "dist",
  // The guides link to the reader's own servers.
  ignoreDeadLinks: [/^http:\/\/127\.0\.0\.1:/],
  // The same pages are read on GitHub, so they have its anchors and its meaning of braces.
  markdown: { anchor: { slugify: slug }, attrs: { disable: true } },
  themeConfig: {
    nav: [
      { text: "Manual", link: "/docs/start/getting-started", activeMatch: "^/docs/" },
      { text: "API", link: "/api/", activeMatch: "^/api/" },
    ],
    sidebar: {
      "/": sections.map((section) => ({
        text: section.split("\n")[0],
        collapsed: false,
        items: itemsOf(section, "/"),
      })),
      "/api/": [{ text: "Entry points", items: itemsOf(read("api/index.md"), "/api/") }],
    },
    outline: [2, 3],
    search: {
      provider: "local",
      // The API reference and the changelog have many short sections, which would outrank the guides.
      options: { miniSearch: { searchOptions: { boostDocument: (id) => (id.startsWith("/docs/") ? 1 : 0.2) } } },
    },
  },
});
