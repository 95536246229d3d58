// @vitest-environment happy-dom
/** Text stays as it was typed, pasted or imported, and Markdown still converts. */
import { Editor } from "@tiptap/core";
import { describe, expect, it, onTestFinished } from "vitest";
import { CONTENT } from "../wiki/content/schema.js";
import { INPUT_RULES, MarkShortcuts } from "../wiki/content/shortcuts.js";
import { textOf } from "../wiki/markdown/nodes.js";
import { readMarkdown } from "../wiki/markdown/read.js";
import { isMarkdown } from "../wiki/markdown/recognise.js";
import { type Files, folder, Wiki } from "./memory-wiki.js";

/** The page after `text` was typed key by key. */
function typed(text: string): string {
  const editor = new Editor({ extensions: [...CONTENT, MarkShortcuts], enableInputRules: INPUT_RULES });
  onTestFinished(() => editor.destroy());
  const { view } = editor;
  for (const key of text) {
    const { from, to } = view.state.selection;
    const insert = () => view.state.tr.insertText(key, from, to);
    if (!view.someProp("handleTextInput", (handle) => handle(view, from, to, key, insert))) view.dispatch(insert());
  }
  return String(view.state.doc.firstChild);
}

const LITERAL = [
  "5 * 3 = 15 and 4 * 2 = 8",
  "SELECT * FROM a; SELECT * FROM b",
  "SELECT *, count(*) FROM a",
  "rm *.log *.tmp",
  "ls *.log,*.tmp *.* */*.js **/test/** *draft*.txt",
  "0 */2 * * * run",
  "2 ** 3 and 4 ** 5, a**2 + b**2, 2 *3*4, a*b*c",
  "int *p = (int*)q;",
  "f(*args, **kwargs)",
  "edit __init__.py or _private_name",
  'if __name__ == "__main__":',
  "fill _ in _ and __ or __",
  "a ~~ b ~~ c, ~/a:~/b",
  "a == b and c==d or e==f",
  "README.md setup.py run.sh example.zip ",
];

describe("typing", () => {
  it.each([...LITERAL, "it`s Bob`s", "now=`date`", "a ` b ` c"])("%j stays as it is", (text) => {
    expect(typed(text)).toBe(`paragraph(${JSON.stringify(text)})`);
  });

  it.each([
    ["*word*", 'paragraph(italic("word"))'],
    ["a _word_. B", 'paragraph("a ", italic("word"), ". B")'],
    ["**Note:** a", 'paragraph(bold("Note:"), " a")'],
    ["**word**s", 'paragraph(bold("word"), "s")'],
    ["__two words__, ~~gone~~", 'paragraph(bold("two words"), ", ", strike("gone"))'],
    ["5 * 3 is *odd*", 'paragraph("5 * 3 is ", italic("odd"))'],
    ["(`a *b* _c_`)", 'paragraph("(", code("a *b* _c_"), ")")'],
    [
      "https://a.md/b www.a.org a@b.org ",
      'paragraph(link("https://a.md/b"), " ", link("www.a.org"), " ", link("a@b.org"), " ")',
    ],
    ["## a", 'heading("a")'],
    ["* a", 'bulletList(listItem(paragraph("a")))'],
    ["1. a", 'orderedList(listItem(paragraph("a")))'],
    ["[ ] a", 'taskList(taskItem(paragraph("a")))'],
    ["> a", 'blockquote(paragraph("a"))'],
    ["``` a", 'codeBlock("a")'],
    ["---", "horizontalRule"],
  ])("%j is a shortcut", (text, page) => {
    expect(typed(text)).toBe(page);
  });
});

describe("pasting", () => {
  const pasted = (text: string) => readMarkdown(text, { keepsLines: true, keepsLiterals: true }).blocks;

  it.each([
    "#!/bin/sh\n\n# Clean\n\nmake clean",
    "# install\nnpm install\n\n# run\nnpm start",
    "# Clean\n\nfind . -name \\*.log",
    "## build\ndocker run \\\n  --rm image",
    "echo `date` \\\n  done",
    "# square\n\ndef f(a):\n    return a**2",
    "ports:\n  - 80\n  - 443",
    "- old line\n+ new line",
  ])("%j is no Markdown", (text) => {
    expect(isMarkdown(text)).toBe(false);
  });

  it.each([
    "# Title",
    "# Title\n\nText with *emphasis*.",
    "# Title\nText\n- a\n- b",
    "## Part\nText",
    "# Title\nText with *emphasis*.",
    "- a\n  - b\n    c",
    "1. a\n2. b",
    "> a",
    "Run `make`.",
    "# Build\n```sh\nmake \\\n  all\n```",
    "**a**, ***b***, _c_, **_d_**, _**e**_, *__f g__*, ~~h~~ and [i](https://a.org/\\_)",
    "## Signs\n\n\\*a\\* snake\\_case \\[b\\]\\\n1\\. c",
    "| a |\n|---|\n| b \\| c |",
  ])("%j is read as Markdown", (text) => {
    expect([isMarkdown(text), pasted(text)]).toEqual([true, readMarkdown(text, { keepsLines: true }).blocks]);
  });

  it.each([...LITERAL, "\\\\host\\share C:\\temp\\*.log", "find -name \\*.c -exec rm {} \\;", "grep 'a\\.b\\|c' \\$x"])(
    "%j stays as it is within Markdown",
    (text) => {
      const [heading, list] = pasted(`## Steps\n\n- ${text}`);
      expect([heading?.type, list && textOf(list)]).toEqual(["heading", text.trim()]);
    },
  );

  it("the signs of different lines form no pairs", () => {
    const lines = LITERAL.map((line) => line.trim());
    expect(textOf({ content: pasted(`## Steps\n\n${lines.join("\n")}`) })).toBe(`Steps${lines.join("")}`);
  });

  it("a continued command keeps its backslash within Markdown", () => {
    expect(textOf({ content: pasted("**Run** make \\\nall") })).toBe("Run make \\all");
  });
});

describe("importing", () => {
  async function imported(text: string, more: Files = {}) {
    const wiki = await new Wiki().import(folder({ "d/Page.md": text, ...more }));
    const page = wiki.pages.find(({ path }) => path === "d / Page");
    return { text: page?.text, addresses: page?.addresses, notes: [...(wiki.report.notes.get("d/Page.md") ?? [])] };
  }

  it.each([
    ["alone", {}],
    ["beside a file with a wikilink", { "d/Other.md": "[[Page]]" }],
  ])("a plain file %s keeps the text between %%%%", async (_, more) => {
    expect(await imported("## %%time\n\na x==1 or y==2\n\n## %%writefile\n\n`[[Other]]`", more)).toMatchObject({
      text: "%%timea x==1 or y==2%%writefile[[Other]]",
      notes: [expect.stringContaining("Text between %% is kept")],
    });
  });

  it("a single %% hides nothing in a vault that is only guessed", async () => {
    expect((await imported("[[Page]]\n\n%%time\n\na")).text).toBe("Page%%timea");
  });

  it("a formula keeps its backslashes", async () => {
    expect((await imported("$$a \\\\ b$$ and $\\{c\\}$")).text).toBe("$$a \\\\ b$$ and $\\{c\\}$");
  });

  it("a text file that is no Markdown keeps every sign", async () => {
    const { pages } = await new Wiki().import(folder({ "a.txt": "# copy\ncp __init__.py \\\n  \\\\host\n" }));
    expect(pages[0]?.text).toBe("# copycp __init__.py \\  \\\\host");
  });

  it.each([
    ["[a](.gitbook/assets/a.pdf)", ".gitbook/assets/a.pdf", "file a.pdf"],
    ['{% file src=".gitbook/assets/a_1_.pdf" %}', ".gitbook/assets/a_1_.pdf", "file a_1_.pdf"],
    ["[a](/.attachments/Makefile)", ".attachments/Makefile", "file Makefile"],
    ["![a](/.attachments/a.pdf)", ".attachments/a.pdf", "file a.pdf"],
    ["![a](/.attachments/a.png =500x)", ".attachments/a.png", "file a.png"],
    ["[a](.github/ci.yml)", ".github/ci.yml", "file ci.yml"],
    ["[a](.git/config)", ".git/config", ".git/config"],
    ["[a](.attachments/.env)", ".attachments/.env", ".attachments/.env"],
  ])("%j with the file %s leads to %j", async (text, path, address) => {
    expect((await imported(text, { [`d/${path}`]: "content" })).addresses).toEqual([address]);
  });

  it.each([
    ['{% hint style="info" %}\na\n{% endhint %}', '{% hint style="info" %}'],
    ["{{< note a=*b* >}}c{{< /note >}}", "{{< note a=*b* >}}"],
    ["{{% tip %}}a{{% /tip %}}", "{{% tip %}}"],
    ["By {{ site.author }}", "{{ site.author }}"],
    ["a\n{: .warning }", "{: .warning }"],
    [":::{note}\na\n:::", ":::{note}"],
  ])("%j stays text, and the report names it", async (source, syntax) => {
    expect(await imported(source)).toMatchObject({
      text: source.replaceAll("\n", " "),
      notes: [expect.stringContaining(syntax)],
    });
  });

  it("such syntax in code is not reported", async () => {
    expect((await imported("`{% a %}`\n\n```\n{{ b }}\n```")).notes).toEqual([]);
  });
});
