// @vitest-environment happy-dom
/** The Markdown of VitePress, Docusaurus and MkDocs gives the same page as its plain equivalent. */
import { expect, it } from "vitest";
import { readMarkdown } from "../wiki/markdown/read.js";
import { folder, Wiki } from "./memory-wiki.js";

const imported = (markdown: string) => readMarkdown(markdown, { dialect: "markdown" });

it.each([
  ["a\n::: tip\nUse **it**.\n:::\nb", "a\n\n> [!tip]\n> Use **it**.\n\nb"],
  [":::warning[Mind `x`]{#id}\n\n- a\n\n:::\n:::note Hi\nb\n:::", "> [!warning] Mind `x`\n> - a\n\n> [!note] Hi\n> b"],
  ["::::info\n:::danger\na\n:::\nb\n::::\nc", "> [!info]\n> > [!danger]\n> > a\n>\n> b\n\nc"],
  ["1. a\n\n   :::tip\n   b\n   :::\n2. c", "1. a\n\n   > [!tip]\n   > b\n2. c"],
  ["::: details More {open}\n```md\n:::\n\n\tx\n```\n:::", "> [!details] More\n> ```md\n> :::\n>\n> \tx\n> ```"],
  [":::note Joined. :::\n\nb", "> [!note]\n> Joined.\n\nb"],
  [":::tip\nNever closed", "> [!tip]\n> Never closed"],
  ["::: code-group\n```sh [npm]\nnpm i\n```\n:::", "**npm**\n```sh [npm]\nnpm i\n```"],
  ['<div class="a">\n\n**b**\n\n</div>\n</div>\n\n<br>', "**b**"],
  ["<div style={{ margin: 0 }}>\n\nb\n\n</div>", "b"],
  ["<details><summary>Why?</summary>\n\nSo.\n</details>", "> [!details] Why?\n> So."],
  ["<details>\n  <summary>\n    Why?\n  </summary>\n\n- a\n  - b\n\n</details>", "> [!details] Why?\n> - a\n>   - b"],
  [
    'import Tabs from "@theme/Tabs";\n\n<Tabs\n  values={[{ a: 1 }]}>\n  <TabItem value="a" label="Mac">\n    Use *brew*.\n\n    ```sh\n    brew\n    ```\n  </TabItem>\n  <TabItem value="Linux">Use apt.</TabItem>\n</Tabs>',
    "**Mac**\n\nUse *brew*.\n```sh\nbrew\n```\n**Linux**\n\nUse apt.",
  ],
  ["```mdx-code-block\n<BrowserWindow>\n```\n\na\n\n```mdx-code-block\n</BrowserWindow>\n```", "a"],
  [
    '<script setup>\nimport A from "a"\n</script>\n\n[[toc]]\n\n## A <Badge text="new" /> {/* #b */}',
    "## A (new) {#b}",
  ],
  [
    "import A from 'a'; import B from 'b';\n\n<!-- prettier-ignore -->\n<TOCInline toc={toc} />\n\n<style>\na {}\n</style>\n\nb",
    "b",
  ],
  ['export const Red = ({ children }) => (\n  <i>{children}</i>\n);\n\nIt is <Red tone="2">hot</Red>.', "It is hot."],
  ['## Ring <div class="label">iOS</div>', "## Ring (iOS)"],
  [
    '```js title="a_b.js"\n1\n```\n\n```ts [c.ts]\n2\n```',
    '**a_b.js**\n```js title="a_b.js"\n1\n```\n**c.ts**\n```ts [c.ts]\n2\n```',
  ],
  [
    "import Fee from './_fee.md';\n\n<Fee />\n\n<!--@include: ./b.md-->\n\n<<< @/c.js{2}",
    "[\\_fee.md](./_fee.md)\n\n[b.md](./b.md)\n\n[c.js](/c.js)",
  ],
  ["| a |\n|-|\n| Or <ul><li>b</li><li>`c`</li></ul> |", "| a |\n|-|\n| Or <br>• b<br>• `c` |"],
  ["a\n!!! note\n    See [b](c).\n\n    d\ne", "a\n\n> [!note]\n> See [b](c).\n>\n> d\n\ne"],
  ['!!! Tip inline end "Say "hi""\n\n    a\n???+ bug ""\n    b', '> [!tip] Say "hi"\n> a\n\n> [!bug]\n> b'],
  ['!!!warning Mind this\n  a\n\n!!! info "Only a title"', "> [!warning] Mind this\n> a\n\n> [!info] Only a title"],
  ["??? note\n\n\t```make\n\ta:\n\t\tb\n\t```\n    c", "> [!note]\n> ```make\n> a:\n> \tb\n> ```\n> c"],
  ["!!! note\n\n        code\n\n    - a\n        - b", "> [!note]\n>\n>     code\n>\n> - a\n>   - b"],
  ["!!! note\n    ```\n    !!! tip\nb\n    ```\nc", "> [!note]\n> ```\n> !!! tip\n> b\n> ```\n\nc"],
  ['a\n=== "C++"\n\n    b\n\n===+ ":material-apple: Mac"\n    c', "a\n\n**C++**\n\nb\n\n**Mac**\n\nc"],
  [
    '!!! example\n\n    === "A"\n\n        !!! tip\n            a\n\n    === "B"\n\n        | b |\n        |-|',
    "> [!example]\n>\n> **A**\n> > [!tip]\n> > a\n>\n> **B**\n>\n> | b |\n> |-|",
  ],
  ["1. a\n\n    !!! tip\n\n        b\n\n    c\n2. d", "1. a\n   > [!tip]\n   > b\n\n   c\n2. d"],
  ["- !!! tip\n\n      a\n- b", "- > [!tip]\n  > a\n- b"],
  ["> a\n>\n> !!! tip\n>\n>     b\n\nc", "> a\n> > [!tip]\n> > b\n\nc"],
  ["Term\n\n:   a\n\n    !!! tip\n        b", "Term\n\na\n> [!tip]\n> b"],
  ["//// tab | A\n/// tip | Hi\n    open: true\n\na\n///\n////\nb", "**A**\n> [!tip] Hi\n> a\n\nb"],
  ['--8<-- "parts/a.md"', "[a.md](parts/a.md)"],
])("%j is converted", (site, plain) => {
  expect(imported(site).blocks).toEqual(readMarkdown(plain).blocks);
});

it.each([
  '```md\n:::tip\nimport a from "a"\n:::\n```',
  "    :::tip\n    a\n    :::",
  "::: module.name\n\n:::",
  'Write `<Badge text="a" />`, and\nimport duties from Spain.',
  '```md\n!!! note\n\n    a\n=== "b"\n```',
  "    !!! note\n        a",
  "!!! do not touch !!!\n\n??? who knows\n\nTitle\n===",
  "<String> is a type",
  "export duties are due",
  '<Video id="7" />',
  "<!-- Ask Ben -->",
])("%j stays as it is", (markdown) => {
  expect(imported(markdown)).toEqual(readMarkdown(markdown));
});

it("a site's titles, folder names and addresses apply", async () => {
  const { pages, report } = await new Wiki().import(
    folder({
      "docs/index.md": "---\ntitle: Home\n---\n\n# {{ $frontmatter.title }}\n\n[a](/docs/b/fees)[b](a/start)",
      "docs/a/01-start.md": "# Start",
      "docs/b/_category_.json": '{ "label": "Money", "position": 1 }',
      "docs/b/Prices.md": "---\nid: fees\n---",
    }),
  );
  expect(pages[0]).toMatchObject({ text: "ab", addresses: ["→Home / Money / Prices", "→Home / a / Start"] });
  expect([pages[1]?.path, report.notes.size]).toEqual(["Home / Money", 0]);
});

it("reports the code that it leaves out", () => {
  expect(imported('import A from "./a";').notes).toEqual([expect.stringContaining('import A from "./a";')]);
});
